# NATS JetStream in a virtual machine, for crash.yaml. This builds its image from Debian 13:
#   violin image build router --as nats --with nats-server --with python3
name: nats
services:
  nats:
    command:
      - sh
      - -c
      - |
        echo 'jetstream { store_dir: /data, sync_interval: "${SYNC:-2m}" }' >/tmp/nats.conf
        exec nats-server -c /tmp/nats.conf
    volumes: [/data]
    x-violin: { image: '${IMAGE:-nats}', driver: uml }
  client:
    x-violin: { image: '${IMAGE:-nats}' }
    command: sleep infinity
