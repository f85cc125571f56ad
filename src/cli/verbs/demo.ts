import { buildRouteMap, type RouteMap } from '@stricli/core'
import { ViolinError } from '#core/base/errors.ts'
import { type Command, type CommandDocs, defineCommand } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import { replaceProcess } from '#client/base/program.ts'
import { jsonFlag, optionalArgument, switchFlag, textArgument, textFlag } from '../base/flags.ts'
import { linkFlags, settingsFrom } from './link.ts'

export const demo: Command = defineCommand({
  docs: { brief: 'Play Figure 2 of the paper on this computer' },
  flags: {
    keep: switchFlag('Keep the VIOLIN running and print commands to explore it'),
    ...jsonFlag
  },
  func({ keep, json }) {
    replaceProcess('lab', ['demo', ...flag('--keep', keep), ...flag('--json', json)])
  }
})

const up = defineCommand({
  docs: {
    brief: 'Start several hosts as one mesh',
    fullDescription:
      'As root, the hosts get network namespaces with delays between them. Where that is not possible, they use loopback ports.'
  },
  flags: {
    hosts: { kind: 'parsed', parse: String, default: '5', placeholder: 'N', brief: 'Number of hosts' },
    ...jsonFlag
  },
  func({ hosts, json }) {
    replaceProcess('lab', ['up', '--hosts', hosts, ...flag('--json', json)])
  }
})

const labFlag = { lab: textFlag('LAB', 'Name of the test mesh, if there are several') }

const link = defineCommand({
  docs: {
    brief: 'Show or change the delay, loss and rate in a test mesh',
    fullDescription:
      'Changes the link between a host and all others, in both directions. Omitted flags keep their values; 0 removes a setting. Without such flags it shows the links. The round trip between two hosts is twice the sum of their delays.'
  },
  flags: {
    ...linkFlags,
    ...labFlag,
    ...jsonFlag
  },
  positional: [optionalArgument('HOST', 'A host of the test mesh')],
  func({ lab: name, json, ...parameters }, host) {
    const settings = settingsFrom(parameters)
    const isChange = Object.keys(settings).length > 0
    if (isChange && host === undefined)
      throw new ViolinError('usage', 'no host given', 'violin lab link HOST --delay 20ms')
    replaceProcess('lab', [
      'link',
      ...(isChange ? ['--set', JSON.stringify(settings)] : []),
      ...(name === undefined ? [] : [`--lab=${name}`]),
      ...flag('--json', json),
      ...(host === undefined ? [] : ['--', host])
    ])
  }
})

const off = switchCommand('off', {
  brief: 'Switch a host of a test mesh off',
  fullDescription:
    'Kills its daemon, vSwitches and machines without warning the other hosts. Its folder stays.'
})
const on = switchCommand('on', { brief: 'Switch a host of a test mesh on again' })

function switchCommand(state: 'off' | 'on', docs: CommandDocs): Command {
  return defineCommand({
    docs,
    flags: { ...labFlag, ...jsonFlag },
    positional: [textArgument('HOST', 'A host of the test mesh')],
    func({ lab: name, json }, host) {
      const chosen = name === undefined ? [] : [`--lab=${name}`]
      replaceProcess('lab', [state, ...chosen, ...flag('--json', json), '--', host])
    }
  })
}

const down = defineCommand({
  docs: { brief: 'Remove a test mesh' },
  flags: {
    all: switchFlag('Remove all your test meshes'),
    ...jsonFlag
  },
  positional: [optionalArgument('LAB', 'Name of the test mesh, if there are several')],
  func({ all, json }, name) {
    const names = name === undefined ? [] : ['--', name]
    replaceProcess('lab', ['down', ...flag('--all', all), ...flag('--json', json), ...names])
  }
})

function flag(name: string, isSet: boolean | undefined): readonly string[] {
  return isSet === true ? [name] : []
}

export const lab: RouteMap<Context> = buildRouteMap({
  routes: { up, link, off, on, down },
  docs: { brief: 'Run several hosts on this computer' }
})
