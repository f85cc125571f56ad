# Pings across a slower link, a cut link and a restart of the router: violin run examples/experiment/cut.yaml
name: cut
topology: line.violin.yaml
seed: 1
steps:
  - { name: reached, exec: a, run: ping -c 1 -W 1 b, retry: 200ms, timeout: 30s }
  - { name: frames, after: reached, capture: 'a:eth0' }
  - { name: pings, after: frames, exec: a, run: ping -i 0.1 -c 150 10.0.2.2 | tee /tmp/pings }
  - { name: slower, after: frames, wait: 3s, link: 'a:eth0', set: { delay: 20ms, jitter: 2ms } }
  - { name: cut, after: slower, wait: 3s, link: 'r:eth1', down: true }
  - { name: mended, after: cut, wait: 2s, link: 'r:eth1', down: false }
  - { name: restarted, after: mended, wait: 2s, restart: r }
  - { name: kept, after: pings, gather: a, files: [/tmp/pings] }
