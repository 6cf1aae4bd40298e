# Three nodes and their three NATS servers. n2 and n3 make daily backups of the cluster.
#
#   docker build -f deploy/Containerfile -t cronosdb .
#   CRONOS_REQUIREPASS=change-me docker compose -f deploy/compose.cluster.yaml up -d --wait
#
# On one machine this survives the failure of any container, not that of the machine.
name: cronosdb-cluster

x-broker: &broker
  image: docker.io/library/nats:2-alpine
  command: [nats-server, --config, /etc/nats/nats.conf]
  # Whoever reaches a NATS server can read everything, so only the nodes do.
  networks: [log]
  healthcheck:
    test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:8222/healthz"]
    interval: 5s
    timeout: 5s
    start_period: 60s
  restart: unless-stopped
  stop_grace_period: 60s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  image: cronosdb
  pull_policy: never
  environment:
    CRONOS_REQUIREPASS: ${CRONOS_REQUIREPASS:?set the password of the user default}
    CRONOS_CLUSTER: nats1:4222,nats2:4222,nats3:4222
    CRONOS_CLUSTER_MONITOR: http://nats1:8222,http://nats2:8222,http://nats3:8222
  networks: [default, log]
  depends_on:
    nats1: { condition: service_healthy }
    nats2: { condition: service_healthy }
    nats3: { condition: service_healthy }
  restart: unless-stopped
  stop_grace_period: 60s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  nats1:
    <<: *broker
    environment: { NATS_NAME: nats1 }
    volumes: ["nats1:/data", "./nats.conf:/etc/nats/nats.conf:ro"]
  nats2:
    <<: *broker
    environment: { NATS_NAME: nats2 }
    volumes: ["nats2:/data", "./nats.conf:/etc/nats/nats.conf:ro"]
  nats3:
    <<: *broker
    environment: { NATS_NAME: nats3 }
    volumes: ["nats3:/data", "./nats.conf:/etc/nats/nats.conf:ro"]
  n1:
    <<: *node
    command: [serve, --node-id, n1]
    ports: ["127.0.0.1:9001:9000", "127.0.0.1:8081:8080", "127.0.0.1:5481:5484"]
    volumes: ["n1:/data"]
  n2:
    <<: *node
    command: [serve, --node-id, n2, --backup-dir, /backups]
    ports: ["127.0.0.1:9002:9000", "127.0.0.1:8082:8080", "127.0.0.1:5482:5484"]
    volumes: ["n2:/data", "n2-backups:/backups"]
  n3:
    <<: *node
    command: [serve, --node-id, n3, --backup-dir, /backups]
    ports: ["127.0.0.1:9003:9000", "127.0.0.1:8083:8080", "127.0.0.1:5483:5484"]
    volumes: ["n3:/data", "n3-backups:/backups"]

networks:
  log:
    internal: true

volumes:
  nats1:
  nats2:
  nats3:
  n1:
  n2:
  n3:
  n2-backups:
  n3-backups:
