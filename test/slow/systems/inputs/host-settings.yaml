# `middle` is a vHost on two vLANs, so it must not forward, even if its host does.
name: inherit
driver: netns
lans:
  office: { subnet: 10.1.0.0/24 }
  vault: { subnet: 10.2.0.0/24 }
hosts:
  pc: { lan: office, image: router, run: ip route add 10.2.0.0/24 via 10.1.0.9 }
  middle: { nics: [{ lan: office, ip: 10.1.0.9 }, { lan: vault, ip: 10.2.0.9 }] }
  safe: { lan: vault, run: ip route add 10.1.0.0/24 via 10.2.0.9 }
checks:
  the vault is closed: { from: pc, unreachable: safe }
