# yaml-language-server: $schema=../config/topology.schema.json
# The paper's Figure 2 without its named hosts: it runs on one host, or on any mesh. `npm start` runs it.
name: figure2
lans:
  lan1: { subnet: 192.168.1.0/24 }
  lan2: { subnet: 192.168.2.0/24 }
hosts:
  vhost1: { lan: lan1, ip: 192.168.1.2 }
  vhost2: { lan: lan1, ip: 192.168.1.3 }
  vhost3: { lan: lan2, ip: 192.168.2.3 }
  vhost4: { lan: lan2, ip: 192.168.2.4 }
routers:
  vrouter1:
    nics:
      - { lan: lan1, ip: 192.168.1.1 }
      - { lan: lan2, ip: 192.168.2.1 }
checks:
  within lan1: { from: vhost1, reachable: vhost2, path: [] }
  across the router: { from: vhost1, reachable: vhost3, path: [vrouter1] }
