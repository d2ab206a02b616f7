FROM node:24-slim
RUN apt-get update && apt-get install -y --no-install-recommends curl
WORKDIR /app
COPY package.json package-lock.json quorate-1.0.0-rc.1.tgz server.mjs ./
RUN npm ci --omit=dev
USER node
# Not `npm start`: it does not pass SIGTERM on.
CMD ["node", "server.mjs"]
