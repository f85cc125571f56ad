# Searches for faults after which Redis lacks a write that it has acknowledged: violin run search.yaml --shrink
name: search
topology: compose.yaml
repeat: 5
steps:
  - name: load
    exec: client
    run: |
      end=$(($(date +%s) + 12))
      for number in $(seq 9999); do
        [ "$(timeout 1 redis-cli -h primary sadd numbers $number 2>&1)" != 1 ] || echo $number >>/tmp/acknowledged
        [ $(date +%s) -lt $end ] || break
        sleep 0.1
      done
  - { name: chaos, random: [partition, pause, kill], among: [primary, replica], every: 2s, for: 12s }
  - {
      name: back,
      after: [load, chaos],
      exec: client,
      run: redis-cli -h primary ping,
      retry: 200ms,
      timeout: 30s
    }
  - name: verify
    after: back
    exec: client
    run: |
      redis-cli -h primary smembers numbers >/tmp/stored
      lost=$(grep -cvxFf /tmp/stored /tmp/acknowledged)
      echo "lost $lost of $(wc -l </tmp/acknowledged) acknowledged writes"
      [ "$lost" = 0 ]
