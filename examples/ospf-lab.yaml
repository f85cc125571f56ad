# yaml-language-server: $schema=../config/topology.schema.json
# Two OSPF routers with two links between them.
name: ospf
driver: netns
defaults: { routing: ospf }
lans:
  left: { subnet: 10.1.0.0/24 }
  right: { subnet: 10.2.0.0/24 }
  top: { subnet: 10.3.0.0/30 }
  bottom: { subnet: 10.4.0.0/30 }
hosts:
  a: { lan: left }
  b: { lan: right }
routers:
  r: { nics: [{ lan: left }, { lan: top }, { lan: bottom }] }
  s: { nics: [{ lan: right }, { lan: top }, { lan: bottom }] }
checks:
  adjacency on top: { from: r, ospf: 's:eth1' }
  adjacency on bottom: { from: r, ospf: 's:eth2' }
  route to the right: { from: r, route: 10.2.0.0/24, via: s, protocol: ospf }
  end to end: { from: a, reachable: b, path: [r, s] }
