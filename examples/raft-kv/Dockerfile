# See docs/operations/deployment.md#run-with-docker.
# It needs Node.js 26.12.1 or later, so build with --pull. Pass RAFT_KV_TOKEN only when you run it.
FROM node:26-slim
WORKDIR /opt/raft-kv
COPY package.json package-lock.json quorate-*.tgz ./
RUN npm ci --omit=dev
COPY *.ts ./
COPY raft-kv/*.ts raft-kv/
# This user cannot create /var/lib/raft-kv, so the server fails if its disk is not mounted. Do not
# add VOLUME, which would give the server an empty directory instead.
USER 1000:1000
ENTRYPOINT ["node", "raft-kv/server.ts"]
