import { buildRouteMap, type RouteMap } from '@stricli/core'
import { defineCommand } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import { showProgress } from '#client/base/progress.ts'
import { resolvePart } from '#client/input/names.ts'
import { durationFlag, entityArgument, jsonFlag, parsedFlag, textArgument } from '../base/flags.ts'

const timeout = durationFlag('Longest time to wait', '60s')

const add = defineCommand({
  docs: {
    brief: 'Add a vNIC to a running machine',
    fullDescription:
      'Adds a vNIC to a running machine. A new vNIC of a router connects its vLAN to the others: all machines get the routes.'
  },
  flags: {
    lan: { kind: 'parsed', parse: String, placeholder: 'LAN', brief: 'The vLAN of the new vNIC' },
    ip: parsedFlag('IP', 'Its address (default: the next free one)', bareAddress),
    timeout,
    ...jsonFlag
  },
  positional: [entityArgument],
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

const remove = defineCommand({
  docs: { brief: 'Remove a vNIC from a running machine' },
  flags: { timeout, ...jsonFlag },
  positional: [entityArgument, textArgument('NIC', 'Name of the vNIC, such as eth1')],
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
