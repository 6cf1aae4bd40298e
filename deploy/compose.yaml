# One server, with daily backups in a volume of their own:
#
#   docker build -f deploy/Containerfile -t cronosdb .
#   CRONOS_REQUIREPASS=change-me docker compose -f deploy/compose.yaml up -d --wait
name: cronosdb

services:
  cronosdb:
    image: cronosdb
    pull_policy: never
    environment:
      CRONOS_REQUIREPASS: ${CRONOS_REQUIREPASS:?set the password of the user default}
      CRONOS_BACKUP_DIR: /backups
    # Without 127.0.0.1 other machines can connect: read docs/operations/security.md first.
    ports: ["127.0.0.1:9000:9000", "127.0.0.1:8080:8080", "127.0.0.1:5484:5484"]
    volumes: ["data:/data", "backups:/backups"]
    restart: unless-stopped
    stop_grace_period: 60s
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

volumes:
  data:
  backups:
