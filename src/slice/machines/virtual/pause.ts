/**
 * Scripts that pause the programs of a guest and write its disk. Stopping only its kernel would not do: files that are only in
 * the guest's memory would be missing from the disk. The order of the signals is that of ../paused-processes.ts.
 */

const list = '/run/violin/paused'

/** The agent runs this script, and keeps running itself, as do the sessions that send a copy.
 * The second `sync` writes what the first has left in the journal. */
export const pauseScript: string = String.raw`: >${list}
senders=" $(for pid in $(pidof copy-tree); do cut -d ' ' -f 6 /proc/$pid/stat; done | tr '\n' ' ')"
is_stopped() {
  read -r line </proc/$pid/stat || return 0
  set -- ${'$'}{line##*) }
  case $1 in T | t | Z | X) return 0 ;; esac
  case $senders in *" $4 "*) return 0 ;; esac
  # This process passes on the reports of the sessions that run during a freeze.
  [ ! /proc/$pid/fd/0 -ef /run/violin/out ] || return 0
  # Threads of the kernel ignore signals.
  [ $2 = 2 ]
} 2>/dev/null
seen=" 1 2 $$ $PPID " found=yes
while [ $found = yes ]; do
  found=no
  for pid in $(ls /proc | grep '^[0-9]' | sort -n); do
    case $seen in *" $pid "*) continue ;; esac
    ! is_stopped || continue
    seen="$seen$pid " found=yes
    echo $pid >>${list}
    kill -STOP $pid || continue
    for _ in 1 2 3 4 5 6 7 8 9 10; do is_stopped && break; usleep 20000; done
  done
done
sync
sync
`

export const resumeScript: string = `[ ! -s ${list} ] || kill -CONT $(tac ${list}) || :
rm -f ${list}
`
