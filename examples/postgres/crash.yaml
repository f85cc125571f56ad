# Cuts the power of PostgreSQL after 100 commits. With SYNC=off, the last step fails, because commits are lost.
name: crash
topology: compose.yaml
matrix: { SYNC: ['on', 'off'] }
steps:
  # The entry point of the image does not sync the settings that it writes.
  - { name: installed, exec: db, run: sync }
  - { name: table, after: installed, exec: client, run: psql -c 'create table numbers (n int)' -c checkpoint }
  - name: commits
    after: table
    exec: client
    run: for n in $(seq 100); do echo "insert into numbers values ($n);"; done | psql -q -v ON_ERROR_STOP=1
  - { name: crash, after: commits, crash: db }
  - { name: power, after: crash, resume: db }
  - { name: back, after: power, exec: client, run: psql -c 'select 1', retry: 1s, timeout: 1m }
  - name: verify
    after: back
    exec: client
    run: |
      rows=$(psql -Atc 'select count(*) from numbers')
      echo "$rows of 100 commits remain"
      [ "$rows" = 100 ]
