# The runbooks for schedulers and pipelines, which docs/fleet.md has: docker build -t etcd-runbooks .
FROM node:26-trixie-slim
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates git openssh-client restic \
 && rm -rf /var/lib/apt/lists/*
WORKDIR /etcd-runbooks
COPY package.json package-lock.json .npmrc ./
RUN npm ci --omit=dev && npm cache clean --force
COPY README.md SECURITY.md hosts.example.yaml ./
COPY docs docs
COPY examples examples
COPY bin bin
COPY lib lib
COPY runbooks runbooks
# ssh needs an entry in /etc/passwd, so choose another user ID here, and not with `docker run --user`.
ARG USER_ID=1000
# Without `User root`, ssh would log in to the hosts as node. The inventory and ~/.ssh/config override it.
RUN usermod --uid "$USER_ID" node \
 && install -d -o node -g node /srv/etcd \
 && echo 'User root' >/etc/ssh/ssh_config.d/etcd-runbooks.conf
USER $USER_ID
ENV PATH=/etcd-runbooks/bin:$PATH
CMD ["etcd-runbooks", "--help"]
