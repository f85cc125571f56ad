# No schedule makes etcd lose an acknowledged write, unless it skips its syncs: violin run search.yaml --set UNSAFE=true
name: search
topology: compose.yaml
repeat: 30
steps:
  - { name: elected, exec: client, run: etcdctl endpoint health, retry: 500ms, timeout: 1m }
  - name: load
    after: elected
    exec: client
    run: |
      for number in $(seq 99999); do
        [ ! -e /tmp/stop ] || break
        ! etcdctl --command-timeout 1s put key$number value >/dev/null 2>&1 || echo key$number >>/tmp/acknowledged
        sleep 0.1
      done
  - name: chaos
    after: elected
    random: [partition, pause, kill, crash]
    among: [e1, e2, e3]
    every: 3s
    for: 12s
  - { name: stop, after: chaos, exec: client, run: touch /tmp/stop }
  - { name: back, after: load, exec: client, run: etcdctl get key, retry: 500ms, timeout: 1m }
  - name: verify
    after: back
    exec: client
    run: |
      etcdctl get key --prefix --keys-only >/tmp/stored || exit
      lost=$(grep -cvxFf /tmp/stored /tmp/acknowledged)
      echo "lost $lost of $(wc -l </tmp/acknowledged) acknowledged writes"
      [ "$lost" = 0 ]
