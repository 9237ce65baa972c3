# While authentication is on, etcd keeps the user root and its role. So a later run needs only one read.
- name: Read whether authentication is on
  ansible.builtin.command: /opt/etcd/bin/etcdctls auth status
  register: status
  changed_when: false

- name: Switch authentication on
  when: "'Status: true' not in status.stdout"
  block:
    - name: Create the user root
      ansible.builtin.command: /opt/etcd/bin/etcdctls user add root --no-password
      register: added
      changed_when: added.rc == 0
      failed_when: added.rc != 0 and 'already exists' not in added.stderr

    - name: Grant the role root
      ansible.builtin.command: /opt/etcd/bin/etcdctls user grant-role root root

    - name: Enable authentication
      ansible.builtin.command: /opt/etcd/bin/etcdctls auth enable
