#!/bin/bash
# Managed by etcd-runbooks. A change made here is undone by the next run.
# keepalived gives the virtual IP to this host only while this script succeeds.
# {% # It runs every second, without root. docs/decisions/015 explains why this is not track_process. %}
# {% if statsPort %}
exec 3<>/dev/tcp/127.0.0.1/{{statsPort}} && printf 'GET /;csv HTTP/1.0\r\n\r\n' >&3 &&
  grep -Eq '^etcd,BACKEND,(.*,)?UP,' <&3
# {% else %}
# {% # Without the statistics page, it cannot test whether a member is up. %}
ss -Hltn 'sport = :{{port}}' | grep -q .
# {% endif %}
