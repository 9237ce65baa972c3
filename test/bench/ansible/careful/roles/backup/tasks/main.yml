- name: Create the directories
  ansible.builtin.file: { path: '{{ item.path }}', state: directory, mode: '{{ item.mode }}' }
  loop:
    - { path: /opt/etcd/libexec, mode: '0755' }
    - { path: /var/backups/etcd, mode: '0755' }
    - { path: '/var/backups/etcd/{{ cluster }}', mode: '0700' }
  loop_control: { label: '{{ item.path }}' }

- name: Copy the program and its units
  ansible.builtin.copy: { src: '{{ own }}{{ item.path }}', dest: '{{ item.path }}', mode: '{{ item.mode }}' }
  loop:
    - { path: /opt/etcd/libexec/etcd-backup-metrics, mode: '0700' }
    - { path: /opt/etcd/libexec/etcd-backup, mode: '0700' }
    - { path: /etc/systemd/system/etcd-backup.service, mode: '0644' }
    - { path: /etc/systemd/system/etcd-backup.timer, mode: '0644' }
  loop_control: { label: '{{ item.path }}' }
  vars: { own: '{{ files }}/{{ inventory_hostname }}' }
  register: copied

- name: Start the timer
  ansible.builtin.systemd:
    name: etcd-backup.timer
    state: started
    enabled: true
    daemon_reload: '{{ copied is changed }}'

- name: Look for a first backup
  ansible.builtin.find: { paths: '/var/backups/etcd/{{ cluster }}', patterns: '*.json' }
  run_once: true
  register: backups

- name: Take it
  ansible.builtin.systemd: { name: etcd-backup.service, state: started }
  run_once: true
  when: backups.matched == 0
