# yaml-language-server: $schema=../../config/topology.schema.json
# Two routers forward multicast by PIM; of three vHosts two listen.
name: pim
driver: netns
defaults: { routing: ospf, multicast: pim }
rendezvous: s
lans:
  a: { subnet: 10.0.1.0/24 }
  b: { subnet: 10.0.2.0/30 }
  c: { subnet: 10.0.3.0/24 }
  d: { subnet: 10.0.4.0/24 }
hosts:
  sender: { lan: a, image: router, on: p1 }
  near: { lan: a, image: router, on: p1 }
  far: { lan: c, image: router, on: p2 }
  deaf: { lan: d, image: router, on: p2 }
routers:
  r: { nics: [{ lan: a }, { lan: b }], driver: uml, on: p1 }
  s: { nics: [{ lan: b }, { lan: c }, { lan: d }], driver: uml, on: p2 }
checks:
  PIM neighbour: { from: r, run: "vtysh -c 'show ip pim neighbor'", contains: 10.0.2., deadline: 2m }
  route to the sender: { from: s, route: 10.0.1.0/24, via: r, protocol: ospf, deadline: 2m }
