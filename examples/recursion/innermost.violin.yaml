# Level 3, applied inside of level 2: its hosts are machines of level 2.
name: innermost
driver: netns
defaults: { image: host }
lans:
  lan1: { subnet: 10.3.1.0/24 }
  lan2: { subnet: 10.3.2.0/24 }
hosts:
  p: { lan: lan1, on: x }
  q: { lan: lan2, on: y }
routers:
  t: { nics: [{ lan: lan1 }, { lan: lan2 }], on: y }
