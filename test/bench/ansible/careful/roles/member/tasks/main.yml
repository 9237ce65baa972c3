- name: Create the group
  ansible.builtin.group: { name: etcd, system: true }

- name: Create the user
  ansible.builtin.user:
    name: etcd
    group: etcd
    system: true
    home: /var/lib/etcd
    create_home: false
    shell: /usr/sbin/nologin

- name: Create the directories
  ansible.builtin.file:
    path: '{{ item.path }}'
    state: directory
    mode: "{{ item.mode | default('0755') }}"
    owner: "{{ item.owner | default('root') }}"
    group: "{{ item.group | default('root') }}"
  loop:
    - { path: '/opt/etcd/{{ etcd_version }}' }
    - { path: /opt/etcd/bin }
    - { path: /etc/etcd/ssl/server }
    - { path: /etc/etcd/ssl/peer }
    - { path: /etc/etcd/ssl/client }
    - { path: /var/lib/etcd, mode: '0710', group: etcd }
    - { path: '/var/lib/etcd/{{ inventory_hostname }}.etcd', mode: '0700', owner: etcd, group: etcd }

- name: Look for this version of etcd
  ansible.builtin.stat: { path: '/opt/etcd/{{ etcd_version }}/etcd', get_checksum: false }
  register: installed

- name: Install etcd
  when: not installed.stat.exists
  block:
    - name: Download the release
      ansible.builtin.get_url:
        url: '{{ etcd_url }}'
        checksum: 'sha256:{{ etcd_sha256 }}'
        dest: /var/tmp/etcd.tar.gz

    - name: Unpack it
      ansible.builtin.unarchive:
        src: /var/tmp/etcd.tar.gz
        remote_src: true
        dest: '/opt/etcd/{{ etcd_version }}'
        extra_opts: [--strip-components=1]
        owner: root
        group: root

    - name: Remove the archive
      ansible.builtin.file: { path: /var/tmp/etcd.tar.gz, state: absent }

- name: Link the programs
  ansible.builtin.file:
    state: link
    src: '/opt/etcd/{{ etcd_version }}/{{ item }}'
    dest: '/opt/etcd/bin/{{ item }}'
  loop: [etcd, etcdctl, etcdutl]

- name: Copy the CAs
  ansible.builtin.copy: { src: '{{ pki }}/{{ item }}', dest: '/etc/etcd/ssl/{{ item }}', mode: '0644' }
  loop: [client-ca.crt, peer-ca.crt]

- name: Copy the certificates
  ansible.builtin.copy:
    src: '{{ pki }}/{{ item.from }}.crt'
    dest: '/etc/etcd/ssl/{{ item.to }}/tls.crt'
    mode: '0644'
  loop: '{{ pairs }}'
  loop_control: { label: '{{ item.to }}' }
  notify: Restart etcd

- name: Copy the keys
  ansible.builtin.copy:
    src: '{{ pki }}/{{ item.from }}.key'
    dest: '/etc/etcd/ssl/{{ item.to }}/tls.key'
    mode: '0600'
    owner: '{{ item.owner }}'
    group: '{{ item.owner }}'
  loop: '{{ pairs }}'
  loop_control: { label: '{{ item.to }}' }
  notify: Restart etcd

- name: Copy the scripts and the CRL
  ansible.builtin.copy: { src: '{{ own }}{{ item.path }}', dest: '{{ item.path }}', mode: '{{ item.mode }}' }
  loop:
    - { path: /etc/profile.d/etcd.sh, mode: '0644' }
    - { path: /etc/tmpfiles.d/etcd-server.conf, mode: '0644' }
    - { path: /opt/etcd/bin/etcdctls, mode: '0755' }
    - { path: /etc/etcd/ssl/revoked.crl, mode: '0644' }
  loop_control: { label: '{{ item.path }}' }

- name: Copy the unit
  ansible.builtin.copy:
    src: '{{ own }}/etc/systemd/system/etcd.service'
    dest: /etc/systemd/system/etcd.service
    mode: '0644'
  notify: Restart etcd

- name: Write the configuration
  ansible.builtin.template:
    src: '{{ templates }}/etcd.yaml.j2'
    dest: /etc/etcd/etcd.yaml
    mode: '0640'
    group: etcd
  notify: Restart etcd

- name: Start etcd
  ansible.builtin.systemd: { name: etcd, state: started, enabled: true, daemon_reload: true }
  register: started
