# Both stages use one Node release, so that the server starts from the packed bytecode.
ARG BASE=node:26-trixie-slim

FROM ${BASE} AS build
RUN apt-get update && apt-get install -y --no-install-recommends g++ make python3 libluajit-5.1-dev libzstd-dev
WORKDIR /src
COPY . .
RUN npm pack && npm install --global --ignore-scripts --prefix /opt/millrace ./millrace-*.tgz
# npm ignores lock files when it installs a tarball.
RUN cp package-lock.json /opt/millrace/lib/node_modules/millrace && npm ci --omit=dev --ignore-scripts --prefix /opt/millrace/lib/node_modules/millrace

FROM ${BASE}
COPY --from=build /opt/millrace /opt/millrace
ENV PATH=/opt/millrace/bin:$PATH
# A new named volume takes its owner from the directory that it covers.
RUN install -d -o 1000 -g 1000 /data /archive /backup
# Kubernetes' runAsNonRoot refuses a user that is given by name.
USER 1000:1000
WORKDIR /data
VOLUME /data
EXPOSE 6379
# As defaults these hold under any arguments or entry point, and a configuration file can override them.
ENV MILLRACE_DEFAULT_DIR=/data
ENV MILLRACE_DEFAULT_BIND="* -::*"
ENTRYPOINT ["millrace"]
