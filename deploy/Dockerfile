# An image that runs as uid 1000, whereas the release's runs as root. Build it from an unpacked archive of `npm run release`:
#   docker build --tag etcd-ts:2.0.0 --file deploy/Dockerfile .
# For the archive of another architecture, add --platform linux/arm64 or --platform linux/amd64.
FROM debian:trixie-slim
COPY . /opt/etcd-ts
RUN ln -s /opt/etcd-ts/bin/* /usr/local/bin/ && install -d -m 0700 -o 1000 -g 1000 /var/lib/etcd
USER 1000:1000
WORKDIR /var/lib/etcd
EXPOSE 2379 2380
CMD ["/usr/local/bin/etcd"]
