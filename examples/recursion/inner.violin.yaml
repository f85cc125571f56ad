# Level 2, applied inside of level 1: its hosts are machines of level 1.
name: inner
driver: netns
defaults: { image: host }
lans:
  lan1: { subnet: 10.2.1.0/24 }
  lan2: { subnet: 10.2.2.0/24 }
hosts:
  x: { lan: lan1, on: a }
  y: { lan: lan2, on: b }
routers:
  s: { nics: [{ lan: lan1 }, { lan: lan2 }], on: b }
