# The runbooks for schedulers and pipelines, which docs/fleet.md has: docker build -t etcd-runbooks .
FROM node:24-trixie-slim
RUN apt-get update \
 && apt-get install -y --no-install-recommends openssh-client restic \
 && rm -rf /var/lib/apt/lists/*
WORKDIR /etcd-runbooks
COPY package.json package-lock.json .npmrc ./
RUN npm ci --omit=dev && npm cache clean --force
COPY README.md hosts.example.yaml ./
COPY docs docs
COPY examples examples
COPY bin bin
COPY lib lib
COPY runbooks runbooks
ENV PATH=/etcd-runbooks/bin:$PATH
CMD ["zx", "--help"]
