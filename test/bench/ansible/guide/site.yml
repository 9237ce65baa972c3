# The same cluster by the commands that guides tell one to type, one after another; not meant to be run again.
- name: Prepare the hosts
  hosts: all
  tasks:
    - name: Fill /etc/hosts
      ansible.builtin.shell: echo '{{ hostvars[item].ansible_host }} {{ item }}' >> /etc/hosts
      loop: "{{ groups['members'] + groups['balancers'] }}"

- name: Create the certificates
  hosts: localhost
  connection: local
  tasks:
    - name: Create the authorities
      ansible.builtin.shell: |
        openssl ecparam -name prime256v1 -genkey -noout -out {{ item }}-ca.key
        openssl req -x509 -new -key {{ item }}-ca.key -days 3650 -subj '/CN={{ cluster }} etcd {{ item }} CA 00000001' \
          -addext 'basicConstraints=critical,CA:TRUE,pathlen:0' -addext 'keyUsage=critical,keyCertSign,cRLSign' -out {{ item }}-ca.crt
      args: { chdir: '{{ pki }}' }
      loop: [client, peer]

    - name: Create the servers' certificates
      ansible.builtin.script: issue.sh client {{ item }}-server '{{ item }} server' serverAuth,clientAuth '{{ sans }}'
      args: { chdir: '{{ pki }}' }
      vars:
        sans: "DNS:{{ item }},DNS:localhost,IP:{{ hostvars[item].ansible_host }},IP:127.0.0.1,IP:::1\
          {% for name in groups['balancers'] %},DNS:{{ name }},IP:{{ hostvars[name].ansible_host }}{% endfor %}"
      loop: "{{ groups['members'] }}"

    - name: Create the peers' certificates
      ansible.builtin.script: issue.sh peer {{ item }}-peer '{{ cluster }} etcd peer' serverAuth,clientAuth 'DNS:{{ item }},IP:{{ hostvars[item].ansible_host }}'
      args: { chdir: '{{ pki }}' }
      loop: "{{ groups['members'] }}"

    - name: Create the certificates of root and of HAProxy's checks
      ansible.builtin.script: issue.sh client {{ item.name }} {{ item.subject }} clientAuth
      args: { chdir: '{{ pki }}' }
      loop:
        - { name: client, subject: root }
        - { name: check, subject: haproxy-check }

- name: Set up the members
  hosts: members
  vars: { own: '{{ files }}/{{ inventory_hostname }}' }
  tasks:
    - name: Create the user
      ansible.builtin.shell: groupadd --system etcd && useradd --system --gid etcd --home-dir /var/lib/etcd --no-create-home --shell /usr/sbin/nologin etcd

    - name: Create the directories
      ansible.builtin.shell: |
        mkdir -p /opt/etcd/{{ etcd_version }} /opt/etcd/bin /etc/etcd/ssl/server /etc/etcd/ssl/peer /etc/etcd/ssl/client
        rm -rf /var/lib/etcd && mkdir -p /var/lib/etcd/{{ inventory_hostname }}.etcd
        chown -R etcd:etcd /var/lib/etcd && chmod -R 700 /var/lib/etcd && chown root /var/lib/etcd && chmod 710 /var/lib/etcd
        touch /etc/tmpfiles.d/etcd-server.conf

    - name: Download etcd
      ansible.builtin.shell: curl -fsSL {{ etcd_url }} -o /tmp/etcd.tar.gz && echo '{{ etcd_sha256 }}  /tmp/etcd.tar.gz' | sha256sum -c

    - name: Unpack it
      ansible.builtin.shell: tar -xzf /tmp/etcd.tar.gz -C /opt/etcd/{{ etcd_version }} --strip-components=1 --no-same-owner

    - name: Remove the archive
      ansible.builtin.shell: rm /tmp/etcd.tar.gz

    - name: Link the programs
      ansible.builtin.shell: ln -s /opt/etcd/{{ etcd_version }}/{{ item }} /opt/etcd/bin/{{ item }}
      loop: [etcd, etcdctl, etcdutl]

    - name: Put them on the path
      ansible.builtin.copy: { src: '{{ own }}/etc/profile.d/etcd.sh', dest: /etc/profile.d/etcd.sh, mode: '0644' }

    - name: Copy the wrapper of etcdctl
      ansible.builtin.copy: { src: '{{ own }}/opt/etcd/bin/etcdctls', dest: /opt/etcd/bin/etcdctls, mode: '0755' }

    - name: Copy the CAs
      ansible.builtin.copy: { src: '{{ pki }}/{{ item }}-ca.crt', dest: /etc/etcd/ssl/, mode: '0644' }
      loop: [client, peer]

    - name: Copy the CRL
      ansible.builtin.copy: { src: '{{ own }}/etc/etcd/ssl/revoked.crl', dest: /etc/etcd/ssl/, mode: '0644' }

    - name: Copy the certificates
      ansible.builtin.copy: { src: '{{ pki }}/{{ item.from }}.crt', dest: '/etc/etcd/ssl/{{ item.to }}/tls.crt', mode: '0644' }
      loop: &pairs
        - { from: '{{ inventory_hostname }}-server', to: server }
        - { from: '{{ inventory_hostname }}-peer', to: peer }
        - { from: client, to: client }

    - name: Copy the keys
      ansible.builtin.copy: { src: '{{ pki }}/{{ item.from }}.key', dest: '/etc/etcd/ssl/{{ item.to }}/tls.key', mode: '0600' }
      loop: *pairs

    - name: Give etcd its keys
      ansible.builtin.shell: chown etcd:etcd /etc/etcd/ssl/server/tls.key /etc/etcd/ssl/peer/tls.key

    - name: Write the configuration
      ansible.builtin.template: { src: '{{ templates }}/etcd.yaml.j2', dest: /etc/etcd/etcd.yaml, mode: '0640', group: etcd }

    - name: Write the unit
      ansible.builtin.copy: { src: '{{ own }}/etc/systemd/system/etcd.service', dest: /etc/systemd/system/, mode: '0644' }

    - name: Reload systemd
      ansible.builtin.shell: systemctl daemon-reload

    - name: Start etcd
      ansible.builtin.shell: systemctl enable etcd && systemctl start etcd

    - name: Switch authentication on
      ansible.builtin.shell: etcdctls user add root --no-password && etcdctls user grant-role root root && etcdctls auth enable
      environment: { PATH: '/opt/etcd/bin:/usr/bin:/bin' }
      run_once: true

    - name: Look at the cluster
      ansible.builtin.shell: /opt/etcd/bin/etcdctls endpoint health

- name: Set up the load balancers
  hosts: balancers
  tasks:
    - name: Install HAProxy
      ansible.builtin.shell: apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends haproxy

    - name: Create the directories
      ansible.builtin.shell: mkdir -p /etc/haproxy/etcd/check /etc/systemd/system/haproxy.service.d

    - name: Copy the CA
      ansible.builtin.copy: { src: '{{ pki }}/client-ca.crt', dest: /etc/haproxy/etcd/, mode: '0644' }

    - name: Copy the certificate of the checks
      ansible.builtin.copy: { src: '{{ pki }}/check.{{ item }}', dest: '/etc/haproxy/etcd/check/tls.{{ item }}', mode: '0644' }
      loop: [crt, key]

    - name: Join it with its key
      ansible.builtin.shell: umask 077 && cat tls.crt tls.key > tls.pem && rm tls.key
      args: { chdir: /etc/haproxy/etcd/check }

    - name: Write the configuration
      ansible.builtin.template: { src: '{{ templates }}/haproxy.cfg.j2', dest: /etc/haproxy/haproxy.cfg, mode: '0644' }

    - name: Write the drop-in
      ansible.builtin.copy: { src: '{{ files }}/{{ inventory_hostname }}/etc/systemd/system/haproxy.service.d/', dest: /etc/systemd/system/haproxy.service.d/, mode: '0644' }

    - name: Restart HAProxy
      ansible.builtin.shell: systemctl daemon-reload && systemctl enable haproxy && systemctl restart haproxy

- name: Set up the backups
  hosts: members
  vars: { own: '{{ files }}/{{ inventory_hostname }}' }
  tasks:
    - name: Create the directories
      ansible.builtin.shell: mkdir -p /opt/etcd/libexec /var/backups/etcd/{{ cluster }} && chmod 700 /var/backups/etcd/{{ cluster }}

    - name: Copy the programs
      ansible.builtin.copy: { src: '{{ own }}/opt/etcd/libexec/{{ item }}', dest: /opt/etcd/libexec/, mode: '0700' }
      loop: [etcd-backup, etcd-backup-metrics]

    - name: Copy its units
      ansible.builtin.copy: { src: '{{ own }}/etc/systemd/system/{{ item }}', dest: /etc/systemd/system/, mode: '0644' }
      loop: [etcd-backup.service, etcd-backup.timer]

    - name: Start the timer
      ansible.builtin.shell: systemctl daemon-reload && systemctl enable etcd-backup.timer && systemctl start etcd-backup.timer

    - name: Take a first backup
      ansible.builtin.shell: systemctl start etcd-backup.service
      run_once: true
