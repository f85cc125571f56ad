/** The topologies from which the dashboard starts a VIOLIN. Each runs on one host. */

export const examples: readonly { readonly title: string; readonly name: string; readonly body: string }[] = [
  { title: 'Empty', name: 'lab', body: 'lans: {}\n' },
  {
    title: 'One LAN',
    name: 'lan',
    body: `# Three machines on one switch. Each gets the next free address.
lans:
  lan1: { subnet: 10.0.1.0/24 }
hosts:
  h1: { lan: lan1 }
  h2: { lan: lan1 }
  h3: { lan: lan1 }
`
  },
  {
    title: 'Two LANs and a router',
    name: 'routed',
    body: `# The router is the default gateway of both LANs.
lans:
  lan1: { subnet: 10.0.1.0/24 }
  lan2: { subnet: 10.0.2.0/24 }
hosts:
  h1: { lan: lan1 }
  h2: { lan: lan1 }
  h3: { lan: lan2 }
  h4: { lan: lan2 }
routers:
  r1:
    nics:
      - { lan: lan1, ip: 10.0.1.1 }
      - { lan: lan2, ip: 10.0.2.1 }
`
  },
  {
    title: 'Ring of four routers',
    name: 'ring',
    body: `# The routes are static. For routes around a cut link,
# add \`routing: ospf\` to the defaults.
lans:
  left: { subnet: 10.1.0.0/24 }
  right: { subnet: 10.2.0.0/24 }
  r1-r2: { subnet: 10.0.12.0/30 }
  r2-r3: { subnet: 10.0.23.0/30 }
  r3-r4: { subnet: 10.0.34.0/30 }
  r4-r1: { subnet: 10.0.41.0/30 }
hosts:
  h1: { lan: left }
  h2: { lan: right }
routers:
  r1: { nics: [{ lan: r1-r2 }, { lan: r4-r1 }, { lan: left }] }
  r2: { nics: [{ lan: r1-r2 }, { lan: r2-r3 }] }
  r3: { nics: [{ lan: r2-r3 }, { lan: r3-r4 }, { lan: right }] }
  r4: { nics: [{ lan: r3-r4 }, { lan: r4-r1 }] }
`
  },
  {
    title: 'Leaf and spine',
    name: 'fabric',
    body: `# Each leaf has a link to each spine, and one machine.
lans:
  rack1: { subnet: 10.1.1.0/24 }
  rack2: { subnet: 10.1.2.0/24 }
  rack3: { subnet: 10.1.3.0/24 }
  s1-l1: { subnet: 10.0.11.0/30 }
  s1-l2: { subnet: 10.0.12.0/30 }
  s1-l3: { subnet: 10.0.13.0/30 }
  s2-l1: { subnet: 10.0.21.0/30 }
  s2-l2: { subnet: 10.0.22.0/30 }
  s2-l3: { subnet: 10.0.23.0/30 }
hosts:
  h1: { lan: rack1 }
  h2: { lan: rack2 }
  h3: { lan: rack3 }
routers:
  spine1: { nics: [{ lan: s1-l1 }, { lan: s1-l2 }, { lan: s1-l3 }] }
  spine2: { nics: [{ lan: s2-l1 }, { lan: s2-l2 }, { lan: s2-l3 }] }
  leaf1: { nics: [{ lan: s1-l1 }, { lan: s2-l1 }, { lan: rack1 }] }
  leaf2: { nics: [{ lan: s1-l2 }, { lan: s2-l2 }, { lan: rack2 }] }
  leaf3: { nics: [{ lan: s1-l3 }, { lan: s2-l3 }, { lan: rack3 }] }
`
  }
]
