{% # Source: APISIX's conf/config.yaml.example. %}
# Merge these keys into conf/config.yaml. Keep that file private.
# APISIX cannot verify IP addresses. For those, tls.sni must be a name in every member's server certificate.
apisix:
  ssl:
    ssl_trusted_certificate: {{ paths.ca }}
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
      cert: {{ paths.certificate }}
      key: {{ paths.key }}
      verify: true
      {% if hasIpAddresses %}
      sni: localhost
      {% endif %}
