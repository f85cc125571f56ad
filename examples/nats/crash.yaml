# Cuts the power of JetStream after 500 acknowledged messages. With its default of SYNC=2m, the last step fails.
name: crash
topology: compose.yaml
matrix: { SYNC: [always, 2m] }
env:
  # Sends a request with a subject and a body several times, and prints each answer.
  ASK: |
    import socket, sys
    subject, body, count = sys.argv[1:]
    server = socket.create_connection(('nats', 4222), 5).makefile('rw', newline='')
    server.write('CONNECT {"verbose": false}\r\nSUB answer 1\r\n')
    for _ in range(int(count)):
        print(f'PUB {subject} answer {len(body)}\r\n{body}\r', file=server, flush=True)
        print(next(line for line in server if line.startswith('{')).strip())
steps:
  - name: stream
    exec: client
    run: python3 -c "$ASK" '$JS.API.STREAM.CREATE.log' '{"name":"log"}' 1
    retry: 500ms
  - { name: installed, after: stream, exec: nats, run: sync }
  - name: publish
    after: installed
    exec: client
    run: python3 -c "$ASK" log hello 500 | grep '"seq":500'
  - { name: crash, after: publish, crash: nats }
  - { name: power, after: crash, resume: nats }
  - { name: back, after: power, exec: client, run: python3 -c "$ASK" '$JS.API.INFO' '' 1, retry: 500ms }
  - name: verify
    after: back
    exec: client
    run: |
      count=$(python3 -c "$ASK" '$JS.API.STREAM.INFO.log' '' 1 | grep -o '"messages":[0-9]*' | cut -d: -f2)
      echo "$count of 500 acknowledged messages remain"
      [ "$count" = 500 ]
