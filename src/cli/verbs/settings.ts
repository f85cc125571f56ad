import { buildCommand, buildRouteMap, type Command, type RouteMap } from '@stricli/core'
import type { HostSettings } from '#api/tasks.ts'
import { errorFrom } from '#core/base/errors.ts'
import { print, printJson, printLine } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import type { Context } from '../base/context.ts'
import { runDaemonTask } from '../base/program.ts'
import { findDaemon } from '../base/setup.ts'
import { daemonRemedies } from '../base/systemd.ts'
import { type JsonFlag, jsonFlag } from './common.ts'

const nameArgument = { parse: String, placeholder: 'NAME', brief: 'A setting, such as vms' }

/** Settings that the daemon applies at its next regular check. */
const delayed: ReadonlySet<string> = new Set(['metrics', 'mapPorts'])

const show: Command<Context> = buildCommand<JsonFlag, [], Context>({
  docs: { brief: 'Print all settings, with the defaults of this host' },
  parameters: { flags: jsonFlag },
  async func({ json }) {
    const settings = await runDaemonTask('settings', this.dir, {})
    if (json === true) printJson(settings)
    else {
      const rows = Object.entries(settings.values).map(([name, value]) => [
        name,
        valueText(value),
        settings.stated.includes(name) ? 'file' : 'default'
      ])
      print(table(['setting', 'value', 'from'], rows))
    }
    assertValid(settings)
  }
})

const check: Command<Context> = buildCommand<JsonFlag, [], Context>({
  docs: { brief: 'Check settings.json; the exit status is 2 if it is invalid' },
  parameters: { flags: jsonFlag },
  async func({ json }) {
    const settings = await runDaemonTask('settings', this.dir, {})
    if (json === true) printJson(settings)
    assertValid(settings)
    if (json !== true)
      printLine(settings.stated.length === 0 ? 'the defaults apply' : `${settings.file} is valid`)
  }
})

const set: Command<Context> = buildCommand<JsonFlag, [name: string, value: string], Context>({
  docs: { brief: 'Change a setting' },
  parameters: {
    flags: jsonFlag,
    positional: {
      kind: 'tuple',
      parameters: [
        nameArgument,
        { parse: String, placeholder: 'VALUE', brief: 'A number, a word, a list with commas, or JSON' }
      ]
    }
  },
  func({ json = false }, name, value) {
    return change(this, name, value, json)
  }
})

const unset: Command<Context> = buildCommand<JsonFlag, [name: string], Context>({
  docs: { brief: 'Return a setting to its default' },
  parameters: { flags: jsonFlag, positional: { kind: 'tuple', parameters: [nameArgument] } },
  func({ json = false }, name) {
    return change(this, name, null, json)
  }
})

export const settings: RouteMap<Context> = buildRouteMap({
  routes: { show, check, set, unset },
  defaultCommand: 'show',
  docs: { brief: 'Print, check and change the settings of this host' }
})

async function change(context: Context, name: string, value: string | null, json: boolean): Promise<void> {
  const changed = await runDaemonTask('settings', context.dir, { change: { name, value } })
  const effect = await applyChange(context, name)
  if (json) return printJson({ ...changed, effect })
  printLine(`${name} is ${valueText(changed.values[name])}`)
  printLine(effect)
}

/** Asks the daemon to read the file, and returns when the change applies. */
async function applyChange(context: Context, name: string): Promise<string> {
  const later = 'no restart is needed: the daemon applies it within a minute'
  try {
    if ((await findDaemon(context)) === null) return 'it applies when the daemon starts'
    await context.service.reloadSettings({})
  } catch {
    // The file is written. A daemon that is busy or of an earlier release finds it by itself.
    return later
  }
  if (name === 'hostsFile') return `to write the names now, restart: ${daemonRemedies(context.dir).restart}`
  if (name === 'cpus' && process.getuid?.() !== 0)
    return 'it applies to VIOLINs that start on this host from now on'
  return delayed.has(name) ? later : 'no restart is needed: the daemon has applied it'
}

function assertValid({ error }: HostSettings): void {
  if (error !== null) throw errorFrom(error)
}

function valueText(value: unknown): string {
  if (typeof value === 'string') return value
  const isWordList = Array.isArray(value) && value.length > 0 && value.every((one) => typeof one === 'string')
  return isWordList ? value.join(', ') : JSON.stringify(value)
}
