# A file to three machines at once over multicast, by a program that was there before (uftp):
#   violin up examples/multicast/reliable.violin.yaml
#   violin exec reliable/source -- uftp -t 4 -R 20000 -I eth0 /etc/services
#   violin exec reliable/far1 -- ls -l /var/received
name: reliable
driver: netns
defaults: { image: router, routing: ospf }
lans:
  studio: { subnet: 10.1.0.0/24 }
  between: { subnet: 10.2.0.0/30 }
  homes: { subnet: 10.3.0.0/24 }
hosts:
  source: { lan: studio }
  near: { lan: studio, run: receive.sh }
  far: { lan: homes, count: 2, run: receive.sh }
routers:
  r: { nics: [{ lan: studio }, { lan: between }], multicast: pim, driver: uml }
  s: { nics: [{ lan: between }, { lan: homes }], multicast: pim, driver: uml }
checks:
  unicast to the homes: { from: source, reachable: far1, path: [r, s], deadline: 2m }
