# Two hosts with a router between, as namespaces: no virtual machines, so that it starts in a second.
name: line
driver: netns
lans:
  left: { subnet: 10.0.1.0/24 }
  right: { subnet: 10.0.2.0/24 }
hosts:
  a: { lan: left, ip: 10.0.1.2, link: { delay: 5ms } }
  b: { lan: right, ip: 10.0.2.2 }
routers:
  r: { nics: [{ lan: left, ip: 10.0.1.1 }, { lan: right, ip: 10.0.2.1 }] }
checks:
  end to end: { from: a, reachable: b, path: [r] }
