import { buildCommand, type Command } from '@stricli/core'
import type { ListRow } from '#api/results.ts'
import { revokedHostProblem } from '#core/status/revoked-host.ts'
import { line, print, printJson, styled, type Styled } from '#terminal/print.ts'
import type { Context } from '../base/context.ts'
import { table } from '#terminal/table.ts'
import { type JsonFlag, jsonFlag, problemLines } from '../base/flags.ts'

export const list: Command<Context> = buildCommand<JsonFlag, [], Context>({
  docs: { brief: 'List the VIOLINs of this host' },
  parameters: { flags: jsonFlag },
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
