# yaml-language-server: $schema=../../config/topology.schema.json
# Six routers in a ring speak OSPF; from a to b it is three either way.
name: ring
driver: netns
defaults: { routing: ospf }
lans:
  left: { subnet: 10.1.0.0/24, ipv6: 'fd01::/64' }
  right: { subnet: 10.2.0.0/24, ipv6: 'fd02::/64' }
  l1: { subnet: 10.0.1.0/30, ipv6: 'fd00:1::/64' }
  l2: { subnet: 10.0.2.0/30, ipv6: 'fd00:2::/64' }
  l3: { subnet: 10.0.3.0/30, ipv6: 'fd00:3::/64' }
  l4: { subnet: 10.0.4.0/30, ipv6: 'fd00:4::/64' }
  l5: { subnet: 10.0.5.0/30, ipv6: 'fd00:5::/64' }
  l6: { subnet: 10.0.6.0/30, ipv6: 'fd00:6::/64' }
hosts:
  a: { lan: left, on: p1 }
  b: { lan: right, on: p2 }
routers:
  r1: { nics: [{ lan: left }, { lan: l1 }, { lan: l6 }] }
  r2: { nics: [{ lan: l1 }, { lan: l2 }] }
  r3: { nics: [{ lan: right }, { lan: l2 }, { lan: l3 }] }
  r4: { nics: [{ lan: l3 }, { lan: l4 }] }
  r5: { nics: [{ lan: l4 }, { lan: l5 }] }
  r6: { nics: [{ lan: l5 }, { lan: l6 }] }
checks:
  IPv4: { from: a, reachable: b, path: [r1, r2, r3], deadline: 2m }
  IPv6: { from: a, reachable: b, ipv6: true, deadline: 2m }
