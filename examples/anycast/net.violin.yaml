# yaml-language-server: $schema=../../config/topology.schema.json
# Two vHosts have one address; each announces it to the router on its vLAN.
name: anycast
driver: netns
defaults: { routing: ospf, restart: never }
lans:
  a: { subnet: 10.0.1.0/24 }
  b: { subnet: 10.0.2.0/30 }
  c: { subnet: 10.0.3.0/24 }
hosts:
  client: { lan: a, on: p1 }
  near: { lan: a, anycast: 10.99.0.1, on: p1 }
  far: { lan: c, anycast: 10.99.0.1, on: p2 }
routers:
  r: { nics: [{ lan: a }, { lan: b }], on: p1 }
  s: { nics: [{ lan: b }, { lan: c }], on: p2 }
checks:
  near answers:
    { from: client, run: 'timeout 2 wget -q -O - http://10.99.0.1/', contains: near, deadline: 2m }
