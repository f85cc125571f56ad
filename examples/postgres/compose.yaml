# PostgreSQL in a virtual machine, for crash.yaml.
name: postgres
services:
  db:
    image: ${IMAGE:-postgres:17}
    command: postgres -c synchronous_commit=${SYNC:-on} -c wal_writer_delay=10s
    environment: { POSTGRES_PASSWORD: example }
    healthcheck: { test: pg_isready -h localhost, interval: 1s, retries: 120 }
    x-violin: { driver: uml }
  client:
    image: ${IMAGE:-postgres:17}
    command: sleep infinity
    environment: { PGHOST: db, PGUSER: postgres, PGPASSWORD: example }
