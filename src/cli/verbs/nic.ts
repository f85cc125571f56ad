import { buildCommand, buildRouteMap, type Command, type RouteMap } from '@stricli/core'
import type { Progress } from '#api/results.ts'
import { errorData } from '#core/base/errors.ts'
import { confirm, type Context } from '../base/context.ts'
import { showProgress } from '../base/progress.ts'
import { resolvePart } from '../input/names.ts'
import { durationFlag, entityArgument, type JsonFlag, jsonFlag, yesFlag } from './common.ts'

interface Flags extends JsonFlag {
  readonly timeout: number
  readonly yes?: boolean
}

interface AddFlags extends Flags {
  readonly lan: string
  readonly ip?: string
}

const timeout = durationFlag('Longest time to wait', '60s')

const add: Command<Context> = buildCommand<AddFlags, [target: string], Context>({
  docs: {
    brief: 'Add a vNIC to a running entity',
    fullDescription:
      'Adds a vNIC to a running entity. A new vNIC of a router connects its vLAN to the others: all entities get the routes.'
  },
  parameters: {
    flags: {
      lan: { kind: 'parsed', parse: String, placeholder: 'LAN', brief: 'The vLAN of the new vNIC' },
      ip: {
        kind: 'parsed',
        parse: bareAddress,
        optional: true,
        placeholder: 'IP',
        brief: 'Its address (default: the next free one)'
      },
      timeout,
      ...yesFlag,
      ...jsonFlag
    },
    positional: { kind: 'tuple', parameters: [entityArgument] }
  },
  async func({ lan, ip, timeout: timeoutMs, ...flags }, target) {
    const address = ip === undefined ? {} : { ip }
    const request = { ...(await resolvePart(this.service, target)), lan, ...address, timeoutMs }
    await changeNics(
      (options) => this.service.addNic({ ...request, ...options }),
      flags,
      `adding a vNIC to ${target}`
    )
  }
})

const remove: Command<Context> = buildCommand<Flags, [target: string, nic: string], Context>({
  docs: { brief: 'Remove a vNIC from a running entity' },
  parameters: {
    flags: { timeout, ...yesFlag, ...jsonFlag },
    positional: {
      kind: 'tuple',
      parameters: [
        entityArgument,
        { parse: String, placeholder: 'NIC', brief: 'Name of the vNIC, such as eth1' }
      ]
    }
  },
  async func({ timeout: timeoutMs, ...flags }, target, nic) {
    const request = { ...(await resolvePart(this.service, target)), nic, timeoutMs }
    await changeNics(
      (options) => this.service.removeNic({ ...request, ...options }),
      flags,
      `removing ${nic} from ${target}`
    )
  }
})

export const nic: RouteMap<Context> = buildRouteMap({
  routes: { add, remove },
  docs: { brief: 'Add and remove vNICs of running entities' }
})

/** Runs a change. At a terminal it first asks if machines would restart. */
async function changeNics(
  change: (options: { readonly dryRun?: true }) => AsyncIterable<Progress>,
  { yes = false, json = false }: Omit<Flags, 'timeout'>,
  text: string
): Promise<void> {
  const restarts = yes || json || !process.stdin.isTTY ? [] : await warningsOf(change({ dryRun: true }))
  if (restarts.length > 0) await confirm(`${restarts.join('; ')}. Continue?`, false)
  await showProgress(change({}), json, text)
}

async function warningsOf(dryRun: AsyncIterable<Progress>): Promise<string[]> {
  const warnings: string[] = []
  try {
    for await (const row of dryRun) if (row.kind === 'warning') warnings.push(row.text)
  } catch (error: unknown) {
    // A daemon of an older release rejects a dry run.
    if (errorData(error).code !== 'usage') throw error
  }
  return warnings
}

/** Removes the prefix length, which the vLAN determines. */
function bareAddress(text: string): string {
  return text.split('/')[0] as string
}
