# Round trips at three delays, three times each, with mean and spread: violin run examples/experiment/delays.yaml
name: delays
topology: line.violin.yaml
matrix: { delay: [10ms, 50ms, 100ms] }
repeat: 3
steps:
  # A first ping also waits for ARP. With -q, its round trip stays out of the results.
  - { name: reached, exec: a, run: ping -q -c 1 -W 1 b, retry: 200ms, timeout: 30s }
  - { name: slower, after: reached, link: 'a:eth0', set: { delay: '${delay}' } }
  - { name: pings, after: slower, exec: a, run: ping -i 0.2 -c 20 10.0.2.2 }
