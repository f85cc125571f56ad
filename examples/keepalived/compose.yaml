# Two servers that share an address and a virtual MAC, for partition.yaml. This builds their image from Debian:
#   violin image build router --as keepalived --with keepalived --with python3
name: keepalived
x-server: &server
  x-violin: { image: '${IMAGE:-keepalived}' }
  cap_add: [NET_ADMIN]
  working_dir: /tmp
  command:
    - sh
    - -c
    - |
      hostname >name
      python3 -m http.server 80 &
      cat >vrrp.conf <<END
      vrrp_instance web {
        interface eth0
        virtual_router_id 7
        use_vmac
        virtual_ipaddress {
          10.7.0.200/24
        }
      }
      END
      exec keepalived --dont-fork --log-console --vrrp --use-file vrrp.conf
x-client: &client
  x-violin: { image: '${IMAGE:-keepalived}' }
  command: sleep infinity
services:
  left: *server
  right: *server
  left-client: *client
  right-client: *client
networks:
  default: { ipam: { config: [{ subnet: 10.7.0.0/24 }] } }
