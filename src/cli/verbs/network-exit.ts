import { setTimeout as pause } from 'node:timers/promises'
import { buildRouteMap, type RouteMap } from '@stricli/core'
import type { ExitRow, ExitUse, Progress } from '#api/results.ts'
import { unblockRemedy } from '#core/doors/exit-guard.ts'
import { line, reportLine } from '#terminal/print.ts'
import { defineCommand } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import { runDaemonTask } from '#client/base/program.ts'
import { showProgress } from '#client/base/progress.ts'
import { findDaemon } from '../base/setup.ts'
import { describeExitUse } from '#core/status/problems/networks.ts'
import { jsonFlag, networkArgument, switchFlag, textArgument } from '../base/flags.ts'
import { reportOwnerOfNetwork } from '#client/input/names.ts'

/** Time for which `off` waits for a daemon to notice it. */
const daemonTimeoutMs = 5_000

function undoFlags(brief: string) {
  return { undo: switchFlag(brief), ...jsonFlag } as const
}

const offer = defineCommand({
  docs: {
    brief: 'Let other members reach the Internet through this host',
    fullDescription: 'Needs the setting `exit`, IP forwarding, and `violin network exit allow` of an owner.'
  },
  flags: undoFlags('Withdraw the offer'),
  positional: [networkArgument],
  async func({ undo = false, json = false }, name) {
    await reportOwnerOfNetwork(this.service, name)
    await showProgress(this.service.offerExit({ name, undo }), json, 'changing the exit')
  }
})

const member = textArgument('MEMBER', 'The member that offers to be an exit')

const allow = defineCommand({
  docs: {
    brief: 'Allow a member to be an exit of your private network',
    fullDescription: 'An exit can read and change the unencrypted traffic of the members that use it.'
  },
  flags: undoFlags('Withdraw the permission'),
  positional: [networkArgument, member],
  async func({ undo = false, json = false }, name, exit) {
    await reportOwnerOfNetwork(this.service, name)
    await showProgress(this.service.allowExit({ name, member: exit, undo }), json, 'signing the change')
  }
})

const use = defineCommand({
  docs: {
    brief: 'Send the Internet traffic of this host through an exit',
    fullDescription:
      'Uses the first of the named exits that works, or any exit. While none works, traffic to the Internet is blocked, also without a daemon and after a reboot. Outgoing connections end now. The LAN and incoming TCP connections, such as an SSH session, keep working.'
  },
  flags: jsonFlag,
  positional: {
    kind: 'array',
    minimum: 1,
    parameter: textArgument('NAME [EXIT]', 'A private network, then its exits in order of preference')
  },
  async func({ json = false }, name = '', ...exits) {
    await reportOwnerOfNetwork(this.service, name)
    await showProgress(this.service.useExit({ name, exits }), json, 'testing the exit')
  }
})

const off = defineCommand({
  docs: { brief: 'Reach the Internet directly again', fullDescription: 'Also works without a daemon.' },
  flags: jsonFlag,
  async func({ json = false }) {
    await showProgress(stopExit(this), json, 'removing the routes through the exit')
  }
})

export const networkExit: RouteMap<Context> = buildRouteMap({
  routes: { use, off, offer, allow },
  docs: { brief: 'Reach the Internet through another member' }
})

/** Root needs no daemon, which may hang. Other users can only ask the daemon. */
async function* stopExit({ dir, service }: Context): AsyncGenerator<Progress, void, void> {
  if (process.getuid?.() !== 0) return yield* service.stopExit({})
  const text = await runDaemonTask('exit-off', dir, {})
  // A daemon may just have restored a rule. It removes that before it answers.
  await Promise.race([service.exit({}).catch(() => null), pause(daemonTimeoutMs, null, { ref: false })])
  yield { kind: 'done', text }
}

/** Reports the block of a host that uses an exit while no daemon runs. */
export async function reportUnwatchedExit(context: Context): Promise<void> {
  if ((await findDaemon(context).catch(() => undefined)) !== null) return
  const { checks } = await runDaemonTask('folder', context.dir, {})
  for (const { name, detail, remedy } of checks) if (name === 'exit') reportLine(`${detail}; ${remedy}`)
}

/** Returns the part of `violin network show` about exits. */
export function exitLines(
  network: string,
  exits: readonly ExitRow[],
  state: ExitUse | undefined
): ReturnType<typeof line>[] {
  const hint = exits.some(({ problem, self }) => problem === null && !self)
    ? [`to use an exit: violin network exit use ${network}`]
    : []
  const texts = [
    ...exits.map(({ name, problem }) => `exit ${name}: ${problem ?? 'works'}`),
    ...(state === undefined ? hint : [describeExitUse(state)]),
    ...(state?.blocked == null ? [] : [unblockRemedy])
  ]
  return texts.length === 0 ? [] : [line(), ...texts.map((text) => line(text))]
}
