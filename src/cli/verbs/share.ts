import { buildCommand, type Command } from '@stricli/core'
import { ViolinError } from '#core/base/errors.ts'
import { type ShareRole, shareRoles } from '#core/records/format/sharing-body.ts'
import { print, printJson } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import type { Context } from '../base/context.ts'
import { showProgress } from '../base/progress.ts'
import { type JsonFlag, jsonFlag, violinArgument } from './common.ts'

interface Flags extends JsonFlag {
  readonly with?: string
  readonly role?: ShareRole
  readonly withdraw?: boolean
}

export const share: Command<Context> = buildCommand<Flags, [name: string], Context>({
  docs: {
    brief: 'Give another host a role in a VIOLIN, or list the roles',
    fullDescription:
      'A viewer sees the VIOLIN. An operator also enters machines, captures frames and changes links. An owner changes everything, gives roles and can delete the VIOLIN. No key is copied. Without flags, lists the roles.'
  },
  parameters: {
    flags: {
      with: { kind: 'parsed', parse: String, optional: true, placeholder: 'HOST', brief: 'The other host' },
      role: { kind: 'enum', values: shareRoles, optional: true, brief: 'Its new role' },
      withdraw: { kind: 'boolean', optional: true, withNegated: false, brief: 'End its role' },
      ...jsonFlag
    },
    positional: { kind: 'tuple', parameters: [violinArgument] }
  },
  async func({ with: host, role, withdraw = false, json }, name) {
    if (host === undefined && role === undefined && !withdraw) {
      const rows = await this.service.roles({ name })
      if (json === true) return printJson(rows)
      const cells = rows.map((row) => [row.host, row.role, row.by, row.state])
      return print(table(['host', 'role', 'given by', 'state'], cells))
    }
    if (host === undefined || withdraw === (role !== undefined))
      throw new ViolinError(
        'usage',
        host === undefined ? '--with is missing' : 'either --role or --withdraw is needed',
        `use violin share ${name} --with HOST --role owner|operator|viewer, or --with HOST --withdraw`
      )
    await showProgress(
      this.service.share({ name, host, role: role ?? null }),
      json === true,
      withdraw ? `withdrawing the role of ${host}` : `sharing ${name} with ${host}`
    )
  }
})
