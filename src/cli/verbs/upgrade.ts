import type { HostRow } from '#api/results.ts'
import { line, print, printJson, styled } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { jsonFlag, problemLines, switchFlag } from '../base/flags.ts'
import { compareVersions, olderHostRemedy, runsOlderRelease } from '#core/spec/releases.ts'
import { counted } from '#core/base/list-first.ts'

export const upgrade: Command = defineCommand({
  docs: {
    brief: 'Show which hosts run an older release',
    fullDescription:
      'Shows which hosts run an older release than the newest in the mesh. docs/guides/upgrade.md describes how to upgrade them, one by one, while machines keep running.'
  },
  flags: {
    check: switchFlag('Only look; the package manager installs releases'),
    ...jsonFlag
  },
  async func({ json = false }) {
    const rows = (await this.service.hosts({})).filter(
      ({ state, hasNotStarted }) => !hasNotStarted && state !== 'left' && state !== 'revoked'
    )
    const newest = rows
      .map(({ version }) => version ?? '')
      .reduce((a, b) => (compareVersions(a, b) < 0 ? b : a), '')
    const hosts = rows.map((row) => ({
      ...identify(row),
      isOutdated: row.version !== newest,
      isTooOld: row.isTooOld === true
    }))
    if (json) return printJson({ newest, hosts })
    const cells = hosts.map(({ name, version, state, isOutdated, isTooOld }) => [
      name,
      version ?? 'unknown',
      state,
      isTooOld ? 'see below' : isOutdated ? `upgrade to ${newest}` : 'current'
    ])
    print(table(['host', 'version', 'state', 'what to do'], cells))
    const outdated = hosts.filter(({ isOutdated }) => isOutdated).length
    print(
      styled(
        line(),
        line(
          outdated === 0
            ? 'All hosts run the same release.'
            : `${outdated} of ${counted(hosts.length, 'host')} run an older release.`
        )
      )
    )
    for (const { name, version } of hosts.filter(({ isTooOld }) => isTooOld))
      print(
        styled(
          ...problemLines({
            detail: `${name} ${runsOlderRelease}`,
            remedy: olderHostRemedy(name, version ?? '')
          })
        )
      )
  }
})

function identify({ id, name, version, state }: HostRow): Pick<HostRow, 'id' | 'name' | 'version' | 'state'> {
  return { id, name, version, state }
}
