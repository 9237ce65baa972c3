# The same cluster as the runbooks make, by roles of Ansible's own modules; run again, it changes nothing.
- name: Names
  hosts: all
  roles: [names]

- name: Certificates, made here
  hosts: members
  roles: [pki]

- name: Members
  hosts: members
  roles: [member]

- name: Authentication
  hosts: members[0]
  roles: [authentication]

- name: Load balancers
  hosts: balancers
  roles: [haproxy]

- name: Backups
  hosts: members
  roles: [backup]
