# yaml-language-server: $schema=../../config/topology.schema.json
# Video from a studio to homes behind two other routers, each on a host of its own.
name: streaming
driver: netns
defaults: { routing: ospf, multicast: pim }
lans:
  studio: { subnet: 10.1.0.0/24 }
  between: { subnet: 10.2.0.0/24 }
  east: { subnet: 10.3.0.0/24 }
  west: { subnet: 10.4.0.0/24 }
hosts:
  camera: { lan: studio, on: p1, image: host }
  monitor: { lan: studio, on: p1, image: host }
  tv1: { lan: east, on: p2, image: host }
  tv2: { lan: east, on: p2, image: host }
  tv3: { lan: west, on: p3, image: host }
routers:
  r: { nics: [{ lan: studio }, { lan: between }], driver: uml, on: p1 }
  s: { nics: [{ lan: between }, { lan: east }], driver: uml, on: p2 }
  t: { nics: [{ lan: between }, { lan: west }], driver: uml, on: p3 }
checks:
  PIM from r to t: { from: r, run: "vtysh -c 'show ip pim neighbor'", contains: 10.2.0.3, deadline: 2m }
