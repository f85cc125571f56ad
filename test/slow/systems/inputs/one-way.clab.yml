# `r` has no route back to the address of `a`. containerlab turns rp_filter off, so the pings reach `b`, which answers on its direct link.
name: oneway
topology:
  defaults: { kind: linux, network-mode: none }
  nodes:
    a:
      exec:
        - ip addr add 10.9.9.1/32 dev lo
        - ip addr add 10.0.1.1/24 dev eth1
        - ip addr add 10.0.3.1/24 dev eth2
        - ip route add 10.0.2.0/24 via 10.0.1.2
    r:
      exec: [ip addr add 10.0.1.2/24 dev eth1, ip addr add 10.0.2.1/24 dev eth2]
    b:
      exec:
        [
          ip addr add 10.0.2.2/24 dev eth1,
          ip addr add 10.0.3.2/24 dev eth2,
          ip route add 10.9.9.1 via 10.0.3.1
        ]
  links:
    - endpoints: ['a:eth1', 'r:eth1']
    - endpoints: ['r:eth2', 'b:eth1']
    - endpoints: ['a:eth2', 'b:eth2']
