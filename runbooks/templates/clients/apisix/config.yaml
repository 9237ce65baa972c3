{% # Source: APISIX's conf/config.yaml.example. %}
# Merge these keys into conf/config.yaml. Keep that file private.
# APISIX cannot verify IP addresses. For those, tls.sni must be a name in every member's server certificate.
apisix:
  ssl:
    ssl_trusted_certificate: /usr/local/apisix/conf/etcd/ca.crt
deployment:
  etcd:
    host:
      {% for url in memberUrls %}
      - {{ url | yaml }}
      {% endfor %}
    prefix: {{ namespace | remove_last: '/' | yaml }}
    {% if password %}
    user: {{ user | yaml }}
    password: {{ password | yaml }}
    {% endif %}
    tls:
      cert: /usr/local/apisix/conf/etcd/{{ user }}.crt
      key: /usr/local/apisix/conf/etcd/{{ user }}.key
      verify: true
      {% if hasIpAddresses %}
      sni: localhost
      {% endif %}
