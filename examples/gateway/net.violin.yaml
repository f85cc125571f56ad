# yaml-language-server: $schema=../../config/topology.schema.json
# A router between a private network, which it serves and hides, and one outside.
name: gateway
driver: netns
lans:
  inside: { subnet: 192.168.1.0/24, ipv6: 'fd00:1::/64', dhcp: true, dns: true, ra: true }
  outside: { subnet: 10.0.0.0/24 }
hosts:
  laptop: { lan: inside }
  server: { lan: outside, image: router }
routers:
  r:
    {
      nics: [{ lan: inside, ip: 192.168.1.1 }, { lan: outside, ip: 10.0.0.254 }],
      firewall: rules.nft,
      nat: outside
    }
checks:
  name of the server: { from: laptop, dns: server, server: 'r:eth0', answer: server, deadline: 2m }
  out through the router: { from: laptop, reachable: server, tcp: 7, path: [r], deadline: 2m }
  seen as the router:
    { from: laptop, run: 'sleep 1 | nc -w 2 server 7', contains: you are 10.0.0.254, deadline: 2m }
  nothing comes in: { from: server, unreachable: laptop, deadline: 2m }
