# An exercise for docs/tutorials/class.md: add the static routes with which a reaches b.
name: routes
driver: netns
defaults:
  image: router
  files:
    /etc/routes.sh: |
      # Write this machine's routes here. The file runs at every start.
  run: sh /etc/routes.sh
lans:
  left: { subnet: 10.1.0.0/24, gateway: none }
  right: { subnet: 10.2.0.0/24, gateway: none }
hosts:
  a: { lan: left, ip: 10.1.0.2 }
  b: { lan: right, ip: 10.2.0.2 }
routers:
  r: { nics: [{ lan: left, ip: 10.1.0.1 }, { lan: right, ip: 10.2.0.1 }], routing: none }
checks:
  route of a: { from: a, route: 10.2.0.0/24, via: r, deadline: 1s, hint: Use ip route add }
  a reaches b: { from: a, reachable: b, points: 3, deadline: 3s, hint: The reply needs a route as well }
