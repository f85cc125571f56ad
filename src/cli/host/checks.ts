/** The checks that need a running daemon, and the output of checks, for `doctor` and `status`. */
import { join } from 'node:path'
import type { Check, ExitUse, HostRow } from '#api/results.ts'
import { soleAdminWarning } from '#core/admission/sole-host.ts'
import { unblockRemedy } from '#core/doors/exit-guard.ts'
import { maxClockErrorMs } from '#core/records/clock.ts'
import { revokedHostProblem } from '#core/status/revoked-host.ts'
import { profileOf, restrictsUserNamespaces } from '#process/confinement/apparmor.ts'
import { listeningProcess } from '#process/socket-owner.ts'
import { columnsOf, emphasis, printLine, type Styled } from '#terminal/print.ts'
import { wrap } from '#terminal/wrap.ts'
import type { Context } from '../base/context.ts'
import { endDay } from '../base/flags.ts'
import { typedCommand } from './typed-command.ts'

/** Checks the membership and the private networks of this host. `rows` is empty if no daemon runs. */
export async function daemonChecks(context: Context, rows: readonly HostRow[]): Promise<readonly Check[]> {
  return [
    ...profileChecks(context),
    ...meshChecks(rows),
    ...(await networkKeyChecks(context, rows)),
    ...(await privateNetworkChecks(context)),
    ...(await firewallChecks(context)),
    ...(await context.service.checkPages({}).catch(() => ({ checks: [] }))).checks,
    ...(await exitChecks(context))
  ]
}

/** Returns the checks that need action, and one that counts the others. */
export function summarize(checks: readonly Check[], hosts: number): Check[] {
  const needsAction = ({ ok, remedy, forMeshes }: Check): boolean =>
    !ok || (remedy !== '' && (forMeshes !== true || hosts > 1))
  const others = checks.filter((check) => !needsAction(check))
  const limits = others.filter(({ limited }) => limited === true).length
  const name = `${others.length} checks need no action${limits === 0 ? '' : `, ${limits} with a limitation`}`
  return [...checks.filter(needsAction), { name, ok: true, detail: 'see `violin doctor --all`', remedy: '' }]
}

export function printCheck(check: Check): void {
  const [first, ...rest] = wrap(`${check.name}: ${check.detail}`, columnsOf(process.stdout) - 2)
  printLine(markOf(check), ` ${first}`)
  for (const line of rest) printLine(`  ${line}`)
  // A line break would split a command that the user copies.
  if (check.remedy !== '') printLine(`  → ${check.remedy}`)
}

function markOf({ ok, limited }: Check): Styled {
  if (!ok) return emphasis('red', '✘')
  return limited === true ? emphasis('yellow', '!') : emphasis('green', '✔')
}

/** Returns a failed check if machines need the AppArmor profile, and this command has it, but the daemon does not. */
function profileChecks({ dir }: Context): readonly Check[] {
  if (!restrictsUserNamespaces() || profileOf(process.pid) !== 'violin') return []
  const daemon = listeningProcess(join(dir, 'api.sock'))
  if (daemon === undefined || profileOf(daemon) !== 'unconfined') return []
  const violin = typedCommand(dir)
  return [
    {
      name: 'AppArmor',
      ok: false,
      detail: 'the daemon started without the profile violin, so it cannot start machines',
      remedy: `${violin} daemon --stop && ${violin} daemon --detach`
    }
  ]
}

function meshChecks(rows: readonly HostRow[]): readonly Check[] {
  const selfRow = rows.find(({ self }) => self)
  if (selfRow === undefined) return []
  const hasNeighbours = rows.some(({ self, state }) => !self && state === 'alive')
  return [
    membershipCheck(selfRow),
    ...adminChecks(rows),
    ...(hasNeighbours ? [clockCheck(selfRow.clockAheadMs)] : [])
  ]
}

/** Returns a check for each private network of which this host is a member. */
async function privateNetworkChecks({ service }: Context): Promise<readonly Check[]> {
  const networks = await service.networks({}).catch(() => [])
  return networks.flatMap(
    ({ name, address, detached, trouble, failures = [], routeWarnings = [] }): Check[] => {
      const check = {
        name: `private network ${name}`,
        ok: true,
        detail: `attached as ${address}`,
        remedy: ''
      }
      const checkOf = (problem: string): Check => {
        const [detail = '', remedy = ''] = problem.split('; ')
        return { ...check, detail, remedy }
      }
      // The rest of the private network works, so these do not fail `violin doctor`.
      const limitations = [...failures, ...routeWarnings].map((failure): Check => ({
        ...checkOf(failure),
        limited: true
      }))
      if (trouble !== undefined) return [{ ...checkOf(trouble), ok: false }, ...limitations]
      if (detached == null) return address === null ? [] : [check, ...limitations]
      return [
        {
          ...check,
          ok: false,
          detail: detached,
          remedy: `remove the cause, and see \`violin network show ${name}\``
        }
      ]
    }
  )
}

/** Returns limitations, because the operator may want a firewall to drop that traffic. */
async function firewallChecks({ service }: Context): Promise<readonly Check[]> {
  const { warnings } = await service.firewalls({}).catch(() => ({ warnings: [] }))
  return warnings.map((warning) => {
    const [detail = '', ...remedy] = warning.split('; ')
    return { name: 'firewall', ok: true, limited: true, detail, remedy: remedy.join('; ') }
  })
}

async function exitChecks({ service }: Context): Promise<readonly Check[]> {
  const { use } = await service.exit({}).catch(() => ({ use: null }))
  if (use === null) return []
  const ok = use.blocked === null
  return [{ name: 'exit', ok, detail: describeExitUse(use), remedy: ok ? '' : unblockRemedy }]
}

export function describeExitUse({ network, through, blocked }: ExitUse): string {
  return blocked === null
    ? `this host reaches the Internet through ${through} of ${network}`
    : `traffic to the Internet is blocked: ${blocked}`
}

/** Returns a failed check if members rejected the network key and no member is connected. */
async function networkKeyChecks({ service }: Context, rows: readonly HostRow[]): Promise<readonly Check[]> {
  if (rows.length === 0 || rows.some(({ self, state }) => !self && state === 'alive')) return []
  let mismatch: string | null = null
  for await (const { kind, text } of service.events({ follow: false })) {
    // The operator may have replaced the key before this daemon started.
    if (kind === 'daemon-started') mismatch = null
    if (kind === 'network-key') mismatch ??= text
  }
  if (mismatch === null) return []
  const [detail = '', remedy = ''] = mismatch.split('; ')
  return [{ name: 'network key', ok: false, detail, remedy }]
}

function membershipCheck({ state, membershipEndsAt }: HostRow): Check {
  const { detail, remedy } = revokedHostProblem
  const failed = { name: 'membership', ok: false, remedy }
  if (state === 'revoked') return { ...failed, detail }
  if (state === 'displaced') return { ...failed, detail: 'another host holds the invite slot of this host' }
  return {
    name: 'membership',
    ok: true,
    detail: `until ${endDay(membershipEndsAt ?? '') ?? 'it is revoked'}`,
    remedy: ''
  }
}

/** Returns a limited check while the mesh depends on one host. */
function adminChecks(rows: readonly HostRow[]): readonly Check[] {
  const members = rows.filter(({ state }) => state !== 'left')
  if (members.length < 2) return []
  const admins = members.filter(({ role }) => role === 'admin')
  const warning = soleAdminWarning(admins, members.length)
  if (warning !== null)
    return [{ name: 'admins', ok: true, limited: true, detail: warning.detail, remedy: warning.remedy }]
  const names = admins.map(({ name, hasBackup }) => (hasBackup ? `${name} (with a recovery file)` : name))
  return [{ name: 'admins', ok: true, detail: names.join(', '), remedy: '' }]
}

/** Compares the clock with those of the neighbours. */
function clockCheck(aheadMs: number): Check {
  const ok = Math.abs(aheadMs) <= maxClockErrorMs
  const differenceSeconds = (Math.abs(aheadMs) / 1000).toFixed(1)
  return {
    name: 'clock in the mesh',
    ok,
    detail: `${differenceSeconds} s ${aheadMs < 0 ? 'behind' : 'ahead of'} the neighbours’ median`,
    remedy: ok ? '' : 'set the clock: timedatectl set-ntp true'
  }
}
