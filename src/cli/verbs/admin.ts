import { print, printJson, printLine } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { confirm } from '../base/context.ts'
import { jsonFlag, yesFlag, memberArgument } from '../base/flags.ts'

export const admin: Command = defineCommand({
  docs: {
    brief: 'List the admins, or make a member an admin',
    fullDescription:
      'Every admin invites and revokes hosts, whether or not the others still exist. The list begins with the most senior admin, which wins if two revoke each other. Only `violin revoke` ends the role.'
  },
  flags: { ...yesFlag, ...jsonFlag },
  positional: [{ ...memberArgument, brief: 'Name or id of the new admin', optional: true }],
  async func({ yes = false, json }, host) {
    if (host !== undefined) await confirm(`let ${host} invite and revoke every host, for good?`, yes)
    const admins = await this.service.admins(host === undefined ? {} : { add: host })
    if (json === true) return printJson(admins)
    if (host !== undefined) printLine(`${host} is an admin`)
    const rows = admins.map(({ name, self, state }, index) => [index + 1, self ? `${name} *` : name, state])
    print(table(['rank', 'admin', 'state'], rows))
  }
})
