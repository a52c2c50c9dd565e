# Three members on one machine, from an unpacked archive of `npm run release`:
#   docker compose --file deploy/compose.yaml up
#   docker compose --file deploy/compose.yaml exec m1 etcdctl endpoint health --cluster
name: etcd

x-member: &member
  image: etcd-ts
  # m1 builds the image; the others use it.
  pull_policy: never
  restart: unless-stopped

x-environment: &environment
  ETCD_DATA_DIR: /var/lib/etcd
  ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
  ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
  ETCD_INITIAL_CLUSTER: m1=http://m1:2380,m2=http://m2:2380,m3=http://m3:2380

services:
  m1:
    <<: *member
    build: { context: .., dockerfile: deploy/Dockerfile }
    pull_policy: build
    environment:
      <<: *environment
      ETCD_NAME: m1
      ETCD_ADVERTISE_CLIENT_URLS: http://m1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://m1:2380
    # For this machine alone: whoever reaches the port may do everything.
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["m1:/var/lib/etcd"]
  m2:
    <<: *member
    depends_on: [m1]
    environment:
      <<: *environment
      ETCD_NAME: m2
      ETCD_ADVERTISE_CLIENT_URLS: http://m2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://m2:2380
    volumes: ["m2:/var/lib/etcd"]
  m3:
    <<: *member
    depends_on: [m1]
    environment:
      <<: *environment
      ETCD_NAME: m3
      ETCD_ADVERTISE_CLIENT_URLS: http://m3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://m3:2380
    volumes: ["m3:/var/lib/etcd"]

volumes: { m1: {}, m2: {}, m3: {} }
