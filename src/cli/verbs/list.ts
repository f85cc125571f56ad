import type { ListRow } from '#api/results.ts'
import { revokedHostProblem } from '#core/status/revoked-host.ts'
import { line, print, printJson, styled, type Styled } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { table } from '#terminal/table.ts'
import { jsonFlag, problemLines } from '../base/flags.ts'

export const list: Command = defineCommand({
  docs: { brief: 'List the VIOLINs of this host' },
  flags: jsonFlag,
  async func({ json }) {
    const rows = await this.service.list({})
    if (json === true) return printJson(rows)
    print(violinTable(rows))
    if ((await this.service.about({})).isRevoked === true)
      print(styled(line(), ...problemLines(revokedHostProblem)))
  }
})

export function violinTable(rows: readonly ListRow[]): Styled {
  const cells = rows.map((row) => [
    row.name,
    row.mine ? `${row.owner} *` : row.owner,
    row.state,
    `${row.running}/${row.entities}`,
    row.id.slice(0, 12)
  ])
  return table(['name', 'owner', 'state', 'running', 'id'], cells)
}
