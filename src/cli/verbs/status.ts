import type { HostRow } from '#api/results.ts'
import { print, printJson, printLine } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { daemonRemedies } from '#client/base/systemd.ts'
import { printCheck } from '../host/checks.ts'
import { readStatus, type Status } from '../host/status.ts'
import { jsonFlag } from '../base/flags.ts'
import { violinTable } from './list.ts'

export const status: Command = defineCommand({
  docs: {
    brief: 'Show this host, its mesh, its VIOLINs and what needs attention',
    fullDescription:
      'Also works without a daemon, and changes nothing. The exit status is 0 even if something needs attention: scripts read `attention` of --json. `violin doctor` also boots test machines.'
  },
  flags: jsonFlag,
  async func({ json }) {
    const state = await readStatus(this)
    if (json === true) return printJson(state)
    const { dir, name, daemon, attention } = state
    printLine(`host    ${name ?? 'none'}, in ${dir}`)
    if (name === null && attention.length === 0) return printLine(`  → ${daemonRemedies(dir).start}`)
    printLine(`daemon  ${daemonText(state)}`)
    if (daemon !== null) printMesh(state)
    printLine()
    if (attention.length === 0) printLine('nothing needs attention')
    for (const problem of attention) printCheck({ ...problem, ok: true, limited: true })
  }
})

function daemonText({ daemon, slices }: Status): string {
  if (daemon !== null)
    return `runs${daemon.isService ? ' as a service' : ''}, release ${daemon.version}, process ${daemon.pid}`
  if (slices === 0) return 'none answers'
  return `none answers; ${slices === 1 ? '1 VIOLIN keeps' : `${slices} VIOLINs keep`} running without it`
}

function printMesh({ hosts, violins, networks, exit }: Status): void {
  printLine(`mesh    ${meshText(hosts.filter(({ state }) => state !== 'left'))}`)
  if (exit !== undefined) printLine(`exit    ${exit.through ?? 'none works'}, in ${exit.network}`)
  printLine()
  const joined = networks.filter(({ address }) => address !== null)
  const others = violins.filter(({ id }) => !joined.some((network) => network.id === id))
  if (others.length === 0) printLine('no VIOLIN; start one with `violin up FILE`')
  else print(violinTable(others))
  if (joined.length === 0) return
  printLine()
  const rows = joined.map(({ name, address, members }) => [name, address, members])
  print(table(['private network', 'address', 'members'], rows))
}

function meshText(members: readonly HostRow[]): string {
  if (members.length === 1) return 'only this host; `violin invite` adds another'
  const counts = Array.from(
    Map.groupBy(members, ({ state, hasNotStarted }) => (hasNotStarted ? 'not started' : state)),
    ([state, rows]) => `${rows.length} ${state}`
  )
  return `${members.length} hosts: ${counts.join(', ')}`
}
