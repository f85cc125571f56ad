import { ViolinError } from '#core/base/errors.ts'
import { shareRoles } from '#core/records/format/sharing-body.ts'
import { print, printJson } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { showProgress } from '#client/base/progress.ts'
import { enumFlag, hostFlag, jsonFlag, switchFlag, violinArgument } from '../base/flags.ts'

export const share: Command = defineCommand({
  docs: {
    brief: 'Give, accept or list the roles in a VIOLIN',
    fullDescription:
      'A viewer sees the VIOLIN. An operator also enters machines, captures frames and changes links. An owner changes everything, gives roles and can delete the VIOLIN. No key is copied. A host must accept its role before it makes changes. Without flags, lists the roles.'
  },
  flags: {
    with: hostFlag('The other host'),
    role: enumFlag(shareRoles, 'Its new role'),
    withdraw: switchFlag('End its role'),
    purge: switchFlag('With --withdraw: also remove its devices, offers and routes'),
    accept: switchFlag('Accept the role of this host'),
    decline: switchFlag('Give up the role of this host'),
    ...jsonFlag
  },
  positional: [violinArgument],
  async func(
    { with: host, role, withdraw = false, purge = false, accept = false, decline = false, json },
    name
  ) {
    const isAboutOther = host !== undefined || role !== undefined || withdraw || purge
    if ([accept, decline, isAboutOther].filter(Boolean).length > 1)
      throw new ViolinError(
        'usage',
        '--accept and --decline take no other flag',
        `use violin share ${name} --accept, or violin share ${name} --decline`
      )
    if (accept || decline) {
      const activity = `${accept ? 'accepting' : 'giving up'} the role in ${name}`
      return showProgress(this.service.answerRole({ name, accepts: accept }), json === true, activity)
    }
    if (!isAboutOther) {
      const rows = await this.service.roles({ name })
      if (json === true) return printJson(rows)
      const cells = rows.map((row) => [
        row.host,
        row.isPending ? `${row.role} (pending)` : row.role,
        row.by,
        row.state
      ])
      return print(table(['host', 'role', 'given by', 'state'], cells))
    }
    if (host === undefined || withdraw === (role !== undefined))
      throw new ViolinError(
        'usage',
        host === undefined ? '--with is missing' : 'either --role or --withdraw is needed',
        `use violin share ${name} --with HOST --role owner|operator|viewer, or --with HOST --withdraw`
      )
    if (purge && !withdraw)
      throw new ViolinError(
        'usage',
        '--purge needs --withdraw',
        `use violin share ${name} --with ${host} --withdraw --purge`
      )
    await showProgress(
      this.service.share({ name, host, role: role ?? null, ...(purge && { purge }) }),
      json === true,
      withdraw ? `withdrawing the role of ${host}` : `sharing ${name} with ${host}`
    )
  }
})
