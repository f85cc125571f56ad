/**
 * Generates the script that waits until the program of a container image has finished its start. Labs configure a container
 * about a second after it was created, but a virtual machine starts processes many times slower. Pure.
 */
import type { ImageProgram } from '#images/container/program.ts'
import { toolsFolder } from '#images/layout.ts'
import { pidPath } from '../program-script.ts'

const maxStartupMs = 30_000
const pollMs = 200
const quietPolls = 3

const tools = `/${toolsFolder}`

/** Sums the page faults of a process and its descendants. A program that only computes or polls has none. */
const sumFaults = String.raw`{ pid = $1; sub(/.*\) /, ""); parent[pid] = $2; faults[pid] = $8 + $9 }
END { for (pid in parent) { for (up = pid; up != id && up in parent;) up = parent[up]; if (up == id) sum += faults[pid] }; print sum }`

/** Returns nothing for an image whose health check tells when it is ready. */
export function startupWait(program: ImageProgram | null): string {
  if (program === null || program.argv.length === 0 || program.health !== null) return ''
  return `[ -e ${pidPath} ] && read -r id <${pidPath} || id=none
quiet=0 before=
IFS=. read -r began _ </proc/uptime
while [ $quiet -lt ${quietPolls} ] && [ -e "/proc/$id/exe" ]; do
  IFS=. read -r now _ </proc/uptime
  if [ $((now - began)) -ge ${maxStartupMs / 1_000} ]; then
    echo 'the program of its image is still starting after ${maxStartupMs / 1_000} s; see \`violin logs\` before you configure it'
    break
  fi
  ${tools}/usleep ${pollMs * 1_000}
  IFS=' /' read -r _ _ _ runnable _ </proc/loadavg
  faults=$(${tools}/cat /proc/[0-9]*/stat 2>/dev/null | ${tools}/awk -v id="$id" '${sumFaults}')
  if [ $runnable -gt 1 ] && [ "$faults" != "$before" ]; then quiet=0; else quiet=$((quiet + 1)); fi
  before=$faults
done
`
}
