{% # --etcd-servers is a list, so a second flag would add endpoints. %}
# Replaces the flags for etcd in a static pod, a systemd unit or an environment file: see README.md.
s|--etcd-servers[= ][^ "'\\]*|--etcd-servers={{ memberUrls | join: ',' }}|
s|--etcd-cafile[= ][^ "'\\]*|--etcd-cafile={{ paths.ca }}|
s|--etcd-certfile[= ][^ "'\\]*|--etcd-certfile={{ paths.certificate }}|
s|--etcd-keyfile[= ][^ "'\\]*|--etcd-keyfile={{ paths.key }}|
