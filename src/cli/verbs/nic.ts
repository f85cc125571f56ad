import { buildCommand, buildRouteMap, type Command, type RouteMap } from '@stricli/core'
import type { Context } from '../base/context.ts'
import { showProgress } from '#client/base/progress.ts'
import { resolvePart } from '#client/input/names.ts'
import { durationFlag, entityArgument, type JsonFlag, jsonFlag, parsedFlag } from '../base/flags.ts'

interface Flags extends JsonFlag {
  readonly timeout: number
}

interface AddFlags extends Flags {
  readonly lan: string
  readonly ip?: string
}

const timeout = durationFlag('Longest time to wait', '60s')

const add: Command<Context> = buildCommand<AddFlags, [target: string], Context>({
  docs: {
    brief: 'Add a vNIC to a running machine',
    fullDescription:
      'Adds a vNIC to a running machine. A new vNIC of a router connects its vLAN to the others: all machines get the routes.'
  },
  parameters: {
    flags: {
      lan: { kind: 'parsed', parse: String, placeholder: 'LAN', brief: 'The vLAN of the new vNIC' },
      ip: parsedFlag('IP', 'Its address (default: the next free one)', bareAddress),
      timeout,
      ...jsonFlag
    },
    positional: { kind: 'tuple', parameters: [entityArgument] }
  },
  async func({ lan, ip, timeout: timeoutMs, json }, target) {
    const address = ip === undefined ? {} : { ip }
    const adding = this.service.addNic({
      ...(await resolvePart(this.service, target)),
      lan,
      ...address,
      timeoutMs
    })
    await showProgress(adding, json === true, `adding a vNIC to ${target}`)
  }
})

const remove: Command<Context> = buildCommand<Flags, [target: string, nic: string], Context>({
  docs: { brief: 'Remove a vNIC from a running machine' },
  parameters: {
    flags: { timeout, ...jsonFlag },
    positional: {
      kind: 'tuple',
      parameters: [
        entityArgument,
        { parse: String, placeholder: 'NIC', brief: 'Name of the vNIC, such as eth1' }
      ]
    }
  },
  async func({ timeout: timeoutMs, json }, target, nic) {
    const removing = this.service.removeNic({ ...(await resolvePart(this.service, target)), nic, timeoutMs })
    await showProgress(removing, json === true, `removing ${nic} from ${target}`)
  }
})

export const nic: RouteMap<Context> = buildRouteMap({
  routes: { add, remove },
  docs: { brief: 'Add and remove vNICs of running machines' }
})

/** Removes the prefix length, which the vLAN determines. */
function bareAddress(text: string): string {
  return text.split('/')[0] as string
}
