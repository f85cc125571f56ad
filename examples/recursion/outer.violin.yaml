# Level 1: virtual machines that can be hosts themselves, on two vLANs with a router between.
name: outer
lans:
  lan1: { subnet: 10.1.1.0/24 }
  lan2: { subnet: 10.1.2.0/24 }
hosts:
  a: { lan: lan1, on: princeton, image: host, memory: 512M, run: ./overlay-host.sh }
  b: { lan: lan2, on: purdue, image: host, memory: 512M, run: ./overlay-host.sh }
routers:
  r: { nics: [{ lan: lan1 }, { lan: lan2 }], on: purdue }
