#!/bin/bash
# Runs the scripts that the test puts into the shared folder; a person can add others to look into a machine. It polls
# without starting a process, which is expensive under emulation.
exec {never}<> <(:)
shopt -s nullglob
environment=(PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root DEBIAN_FRONTEND=noninteractive)
cd /share || exit
while true; do
  for script in jobs/*.sh; do
    job=${script%.sh}
    [ ! -e "$job.out" ] || continue
    : >"$job.out"
    {
      env -i "${environment[@]}" bash -e -o pipefail "$script" </dev/null >"$job.out" 2>&1
      echo $? >"$job.status"
    } &
  done
  read -r -t 0.2 -u "$never"
done
