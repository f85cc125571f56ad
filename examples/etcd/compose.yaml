# Three members of etcd in virtual machines, for search.yaml. This builds their image from Debian:
#   violin image build router --as etcd --with etcd-server --with etcd-client
name: etcd
x-member: &member
  command: >-
    sh -c 'exec etcd --name $$(hostname) --data-dir /data --unsafe-no-fsync=${UNSAFE:-false}
    --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://$$(hostname):2380
    --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://$$(hostname):2379
    --initial-cluster e1=http://e1:2380,e2=http://e2:2380,e3=http://e3:2380'
  volumes: [/data]
  x-violin: { image: '${IMAGE:-etcd}', driver: uml }
services:
  e1: *member
  e2: *member
  e3: *member
  client:
    x-violin: { image: '${IMAGE:-etcd}' }
    command: sleep infinity
    environment: { ETCDCTL_ENDPOINTS: 'e1:2379,e2:2379,e3:2379' }
