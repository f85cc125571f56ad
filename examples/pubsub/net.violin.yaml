# yaml-language-server: $schema=../../config/topology.schema.json
# Two publishers and three subscribers of two topics, on three hosts.
name: pubsub
driver: netns
defaults: { routing: ospf, multicast: pim }
rendezvous: s
lans:
  a: { subnet: 10.1.0.0/24 }
  between: { subnet: 10.2.0.0/24 }
  b: { subnet: 10.3.0.0/24 }
  c: { subnet: 10.4.0.0/24 }
hosts:
  station: { lan: a, on: p1, image: host }
  agency: { lan: b, on: p2, image: host }
  farmer: { lan: b, on: p2, image: host }
  reader: { lan: c, on: p3, image: host }
  editor: { lan: c, on: p3, image: host }
routers:
  r: { nics: [{ lan: a }, { lan: between }], driver: uml, on: p1 }
  s: { nics: [{ lan: between }, { lan: b }], driver: uml, on: p2 }
  t: { nics: [{ lan: between }, { lan: c }], driver: uml, on: p3 }
checks:
  PIM from r to s: { from: r, run: "vtysh -c 'show ip pim neighbor'", contains: 10.2.0.2, deadline: 2m }
  PIM from t to s: { from: t, run: "vtysh -c 'show ip pim neighbor'", contains: 10.2.0.2, deadline: 2m }
  route of r to the agency: { from: r, route: 10.3.0.0/24, via: s, deadline: 2m }
  route of s to the station: { from: s, route: 10.1.0.0/24, via: r, deadline: 2m }
  route of t to the station: { from: t, route: 10.1.0.0/24, via: r, deadline: 2m }
