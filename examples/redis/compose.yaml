# A primary with two replicas, for search.yaml. docs/tutorials/fault-search.md explains both files.
name: redis
x-redis: &redis
  image: ${IMAGE:-redis:7}
  healthcheck: { test: redis-cli ping, interval: 1s }
services:
  primary: *redis
  replica:
    <<: *redis
    command: redis-server --replicaof primary 6379
    deploy: { replicas: 2 }
  client:
    image: ${IMAGE:-redis:7}
    command: sleep infinity
