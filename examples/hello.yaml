# yaml-language-server: $schema=../config/topology.schema.json
# Two machines on one LAN, placed by the mesh.
name: hello
lans:
  lan1: { subnet: 10.0.0.0/24 }
hosts:
  vhost1: { lan: lan1 }
  vhost2: { lan: lan1 }
checks:
  ping: { from: vhost1, reachable: vhost2 }
