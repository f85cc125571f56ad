# Two machines that reach the real network of a host, once its owner opens the jetway and that host's operator lets him:
#   on purdue:  violin jetway allow princeton
#   violin up examples/jetway.yaml; violin jetway on doors/out
name: doors
lans:
  lan1: { subnet: 10.40.0.0/24 }
hosts:
  vhost1: { lan: lan1 }
  vhost2: { lan: lan1 }
jetways:
  out: { lan: lan1, on: purdue, mode: nat }
checks:
  ping: { from: vhost1, reachable: vhost2 }
