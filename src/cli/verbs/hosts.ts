import { endDay } from '#core/admission/never.ts'
import type { HostRow } from '#api/results.ts'
import { milliseconds, table } from '#terminal/table.ts'
import { line, print, printJson, styled } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { jsonFlag, wideFlag } from '../base/flags.ts'

export const hosts: Command = defineCommand({
  docs: {
    brief: 'List the members of the mesh',
    fullDescription: 'Lists the members of the mesh; * marks this host.'
  },
  flags: { ...wideFlag('Also show architectures, KVM, users, ids and when memberships end'), ...jsonFlag },
  async func({ json, wide = false }) {
    const rows = await this.service.hosts({})
    if (json === true) return printJson(rows)
    const cells = rows.map((row) => [
      row.self ? `${row.name} *` : row.name,
      stateText(row) + clockText(row.clockAheadMs),
      row.self ? null : rttText(row),
      row.load,
      row.entities,
      row.memoryMiB === null ? null : `${row.memoryMiB} MiB`,
      row.version
    ])
    print(table(['name', 'state', 'rtt', 'load', 'entities', 'memory', 'version'], cells))
    if (!wide) return
    const machines = rows.map(({ name, architecture, acceleration, hasUsers, hasOnlyOwnNetns }) => [
      name,
      architecture,
      acceleration === 'tcg' ? 'emulated' : acceleration,
      hasOnlyOwnNetns ? 'own VIOLINs' : hasUsers ? 'yes' : 'no'
    ])
    print(styled(line(), table(['name', 'architecture', 'qemu', 'netns users'], machines)))
    const more = rows.map(({ name, membershipEndsAt, id }) => [
      name,
      membershipEndsAt === null ? null : (endDay(membershipEndsAt) ?? 'permanent'),
      id
    ])
    print(styled(line(), table(['name', 'until', 'id'], more)))
  }
})

function stateText({ state, draining, hasNotStarted }: HostRow): string {
  if (hasNotStarted) return 'not started'
  const text = state === 'revoked' ? 'revoked' : state === 'displaced' ? 'no slot' : state
  return draining ? `${text}, draining` : text
}

function rttText({ rttMs, via }: HostRow): string | null {
  const text = milliseconds(rttMs)
  return text === null || via === null ? text : `${text} by ${via}`
}

/** Describes a clock that is off by at least five minutes; otherwise returns an empty text. */
function clockText(aheadMs: number): string {
  const minutes = Math.round(aheadMs / 60_000)
  return Math.abs(minutes) < 5 ? '' : `, clock ${Math.abs(minutes)} min ${minutes > 0 ? 'ahead' : 'behind'}`
}
