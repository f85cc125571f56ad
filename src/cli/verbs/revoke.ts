import type { LeftBehind } from '#api/results.ts'
import { printJson, printLine, reportLine, reportParagraph } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { confirm } from '../base/context.ts'
import { jsonFlag, yesFlag, switchFlag, memberArgument } from '../base/flags.ts'

export const revoke: Command = defineCommand({
  docs: {
    brief: 'Remove a host from the mesh for good',
    fullDescription:
      'Run it on any admin, or with the root key in the folder of this host. Known hosts that a revoked admin invited stay members. Hosts that the revoked one admitted to the mesh as a witness are revoked with it, and listed first. So are the VIOLINs, roles, devices, offers and routes that it leaves behind. If `violin hosts` does not list the host, use its id.'
  },
  flags: {
    'and-below': switchFlag('Also revoke all hosts that it admitted'),
    undo: switchFlag('End the revocations that this admin signed'),
    purge: switchFlag('Also remove what it leaves behind; its VIOLINs end'),
    ...yesFlag,
    ...jsonFlag
  },
  positional: [{ ...memberArgument, brief: 'Name or id' }],
  async func({ yes = false, json, 'and-below': andBelow = false, undo, purge = false }, host) {
    const request = { host, andBelow, ...(undo === true ? { undo } : {}), ...(purge && { purge }) }
    const { others, warnings = [], leftBehind = [] } = await this.service.revoke({ ...request, dryRun: true })
    if (others.length > 0)
      reportLine(`revoking ${host} also revokes hosts that it admitted: ${others.map(nameAndId).join(', ')}`)
    for (const warning of warnings) reportParagraph(warning)
    reportLeftBehind(leftBehind, purge ? 'this removes from' : 'this stays in')
    await confirm(`revoke ${host}${andBelow ? ' and all hosts that it admitted' : ''} for good?`, yes)
    const revoked = await this.service.revoke(request)
    for (const warning of revoked.warnings ?? []) if (!warnings.includes(warning)) reportParagraph(warning)
    if (json === true) return printJson(revoked)
    const alsoRevoked = revoked.others.length === 0 ? '' : ` and ${revoked.others.map(nameAndId).join(', ')}`
    const text = revoked.isKnown
      ? `revoked ${nameAndId(revoked)}${alsoRevoked}`
      : `${nameAndId(revoked)} is unknown here; members refuse it if it connects`
    printLine(text)
  }
})

/** Prints one paragraph for each VIOLIN, and its remedy. */
export function reportLeftBehind(rows: readonly LeftBehind[], start: string): void {
  for (const own of Map.groupBy(rows, ({ id }) => id).values()) {
    reportParagraph(`${start} ${own[0]?.violin}: ${own.map(({ text }) => text).join('; ')}`)
    for (const text of new Set(own.flatMap(({ remedy }) => remedy ?? []))) reportParagraph(text)
  }
}

function nameAndId({ id, name }: { readonly id: string; readonly name: string }): string {
  return name === id ? id : `${name} (${id})`
}
