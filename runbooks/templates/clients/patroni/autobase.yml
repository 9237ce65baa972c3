{% # Source: autobase's templates patroni.yml.j2 and confd.toml.j2. %}
# Add these variables to group_vars/all. Encrypt a password with ansible-vault.
dcs_type: etcd
dcs_exists: true
etcd_tls_enable: true
patroni_etcd_namespace: {{ namespace | remove_first: '/' | remove_last: '/' | yaml }}
{% if scope != '' %}
patroni_cluster_name: {{ scope | yaml }}
{% endif %}
patroni_etcd_hosts:
  {% for host in memberHosts %}
  - host: {{ host | yaml }}
    port: {{ port }}
  {% endfor %}
patroni_etcd_protocol: https
patroni_etcd_cacert: {{ paths.ca }}
patroni_etcd_cert: {{ paths.certificate }}
patroni_etcd_key: {{ paths.key }}
{% if password %}
patroni_etcd_username: {{ user | yaml }}
patroni_etcd_password: {{ password | yaml }}
{% endif %}
confd_etcd_tls_dir: {{ paths.ca | remove_last: '/ca.crt' }}
confd_etcd_client_cert: {{ user }}.crt
confd_etcd_client_key: {{ user }}.key
