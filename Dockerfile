# One overlay host in a container. docs/install.md has the commands that build and run it, and the reasons for their
# options.

# Builds the Debian package from the sources.
FROM node:26-bookworm-slim AS build
RUN apt-get update && apt-get install -y --no-install-recommends git kmod
WORKDIR /violin
COPY .npmrc package.json package-lock.json ./
# Forced, since the Node of a checkout is for x86-64 alone.
RUN npm ci --force --ignore-scripts --loglevel=error
COPY . .
# With these folders, git reads the commit from the references that .dockerignore admits.
RUN mkdir -p .git/objects .git/refs && node tools/bundle.ts && node tools/package.ts

FROM debian:bookworm-slim
# A mount would save this layer, but needs BuildKit, which the Docker of Debian 12 does not use by default.
COPY --from=build /violin/packages/violin_*.deb /packages/
RUN apt-get update \
  && apt-get install -y tini wireguard-tools wireguard-go /packages/violin_*.deb \
  && rm -rf /var/lib/apt/lists/* /packages
COPY scripts/container-init /usr/local/bin/
VOLUME /var/lib/violin
# Mesh, and trunks of up to a hundred VIOLINs.
EXPOSE 4780/tcp 4790-4889/udp
# An init reaps what machines leave.
ENTRYPOINT ["/usr/bin/tini", "--", "container-init"]
HEALTHCHECK --interval=30s --timeout=5s --start-period=30s CMD violin hosts > /dev/null
