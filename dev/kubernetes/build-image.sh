#!/usr/bin/env bash
# Copies raft-kv from the tarball into $LIVE/app, as its README describes, and builds raft-kv:1.
source "$(dirname "$0")/environment.sh"

rm -rf "$LIVE/app"
mkdir "$LIVE/app"
cd "$LIVE/app" || exit
echo '{ "private": true, "type": "module" }' >package.json
npm pack --silent "$HERE/../.." >/dev/null
npm install --silent --prefer-offline --no-audit ./quorate-*.tgz fastify@5 msgpackr@2
cp -r node_modules/quorate/examples/raft-kv node_modules/quorate/examples/*.ts .
"$HERE/cluster.sh" image raft-kv:1 . node raft-kv/server.ts
