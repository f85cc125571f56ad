import qrcode from 'qrcode-terminal'
import { columnsOf, lines, printJson, printLine, report, reportLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { maxSlots } from '#core/admission/link.ts'
import { formatDuration } from '#core/base/duration.ts'
import { ViolinError } from '#core/base/errors.ts'
import { parseDuration } from '#client/base/duration.ts'
import { warnOfOpenNetworks } from '../base/open-networks.ts'
import { readToken } from '../base/token.ts'
import { enumFlag, jsonFlag, parsedFlag, switchFlag, textFlag } from '../base/flags.ts'
import { counted } from '#core/base/list-first.ts'

/** Flags that apply only to new invites. */
const creationFlags = [
  'network',
  'expires',
  'uses',
  'ephemeral',
  'role',
  'for',
  'without-network-key'
] as const
const defaultValidityMs = 24 * 3600_000

export const invite: Command = defineCommand({
  docs: { brief: 'Create an invite to the mesh, or cancel one' },
  flags: {
    expires: parsedFlag('TIME', 'Validity of the invite (default: 24h; at most 366d)', parseDuration),
    uses: parsedFlag('N', 'Number of hosts that may join with it (default: 1)', parseUses),
    ephemeral: parsedFlag(
      'TIME',
      'Its hosts leave after this absence, and free their name, address and use',
      parseDuration
    ),
    role: enumFlag(['member', 'admin'], 'Role of the joining host (default: member)'),
    network: textFlag('NAME', 'The private network that its hosts join'),
    for: textFlag('PEERID', 'Only for the host with the id of `violin join --id`'),
    cancel: textFlag('TOKEN', 'Cancel this invite'),
    'without-network-key': switchFlag('Omit the network key from the invite'),
    ...jsonFlag
  },
  async func(flags) {
    if (flags.cancel !== undefined) {
      const other = creationFlags.find((name) => flags[name] !== undefined)
      if (other !== undefined)
        throw new ViolinError(
          'usage',
          `--${other} applies only to new invites, not to --cancel`,
          'omit one of the two'
        )
      await this.service.cancelInvite({ token: await readToken(flags.cancel) })
      if (flags.json === true) printJson({})
      else reportLine('the invite is cancelled')
      return
    }
    const { expires = defaultValidityMs, uses = 1, role = 'member' } = flags
    const created = await this.service.invite({
      expiresMs: expires,
      uses,
      role,
      ...(flags.network === undefined ? {} : { network: flags.network }),
      ...(flags.ephemeral === undefined ? {} : { ephemeralMs: flags.ephemeral }),
      ...(flags.for === undefined ? {} : { for: flags.for }),
      ...(flags['without-network-key'] === true ? { withoutNetworkKey: true } : {})
    })
    warnOfOpenNetworks(created)
    if (flags.json === true) return printJson(created)
    if (!process.stdout.isTTY) return printLine(created.token)
    const command = `violin ${flags.network === undefined ? 'join --start' : 'network join'} ${created.token}`
    qrcode.generate(created.token, { small: true }, (picture) => {
      const rows = picture.split('\n').length + Math.ceil(command.length / columnsOf(process.stdout)) + 3
      if (rows <= (process.stdout.rows || rows)) report(lines(`${picture}\n`))
      else reportLine(`a window of ${rows} lines also shows a QR code`)
    })
    const hosts = counted(uses, 'host')
    if (flags.ephemeral !== undefined)
      reportLine(
        `each host leaves ${formatDuration(flags.ephemeral)} after it went off, or after the invite expired`
      )
    reportLine(
      `${hosts}${flags.ephemeral === undefined ? '' : ' at a time'} may join until ${created.expiresAt}:`
    )
    printLine(command)
  }
})

/** Parses the number of hosts that may use an invite. Throws ViolinError `usage`. */
export function parseUses(text: string): number {
  const uses = Number(text)
  if (/^[0-9]{1,9}$/.test(text) && uses >= 1 && uses <= maxSlots) return uses
  throw new ViolinError(
    'usage',
    `${JSON.stringify(text)} is not a whole number from 1 to ${maxSlots}`,
    'set the number of hosts that may join: violin invite --uses 5'
  )
}
