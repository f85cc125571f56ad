# In a partition, both servers hold the address, and each client reaches the one on its side.
name: partition
topology: compose.yaml
env:
  HOLDER: |
    import urllib.request
    print(urllib.request.urlopen('http://10.7.0.200/name', timeout=1).read().decode().strip())
steps:
  - { name: elected, exec: left-client, run: python3 -c "$HOLDER", retry: 500ms, timeout: 30s }
  - { name: split, after: elected, partition: [[left, left-client], others] }
  - name: left
    after: split
    wait: 5s
    exec: left-client
    run: for try in $(seq 10); do python3 -c "$HOLDER" | grep -x left || exit; done
  - name: right
    after: split
    wait: 5s
    exec: right-client
    run: for try in $(seq 10); do python3 -c "$HOLDER" | grep -x right || exit; done
