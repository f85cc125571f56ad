import { buildRouteMap, type RouteMap } from '@stricli/core'
import type { HostSettings } from '#api/tasks.ts'
import { errorData, errorFrom, ViolinError } from '#core/base/errors.ts'
import { print, printJson, printLine, reportLine } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { listFirst } from '#core/base/list-first.ts'
import { defineCommand, type FlagsOf } from '../base/command.ts'
import { confirm, type Context } from '../base/context.ts'
import { runDaemonTask } from '#client/base/program.ts'
import { findDaemon } from '../base/setup.ts'
import { daemonRemedies } from '#client/base/systemd.ts'
import { jsonFlag, textArgument, yesFlag } from '../base/flags.ts'

const changeFlags = { ...yesFlag, ...jsonFlag }

/** Machines that a question names. */
const maxNamed = 5

const nameArgument = {
  parse: String,
  placeholder: 'NAME',
  brief: 'A setting, such as vms',
  async proposeCompletions(this: Context): Promise<readonly string[]> {
    return Object.keys((await runDaemonTask('settings', this.dir, {})).values)
  }
}

/** Settings that the daemon applies at its next regular check, or for `mdns` at its next start. */
const delayed: ReadonlySet<string> = new Set(['metrics', 'mapPorts', 'mdns', 'systemdResolved'])

const show = defineCommand({
  docs: { brief: 'Print all settings, with the defaults of this host' },
  flags: jsonFlag,
  async func({ json }) {
    const settings = await runDaemonTask('settings', this.dir, {})
    if (json === true) printJson(settings)
    else {
      const rows = Object.entries(settings.values).map(([name, value]) => [
        name,
        settingText(name, value),
        settings.stated.includes(name) ? 'file' : 'default'
      ])
      print(table(['setting', 'value', 'from'], rows))
    }
    assertValid(settings)
  }
})

const check = defineCommand({
  docs: { brief: 'Check settings.json; the exit status is 2 if it is invalid' },
  flags: jsonFlag,
  async func({ json }) {
    const settings = await runDaemonTask('settings', this.dir, {})
    if (json === true) printJson(settings)
    assertValid(settings)
    if (json !== true)
      printLine(settings.stated.length === 0 ? 'the defaults apply' : `${settings.file} is valid`)
  }
})

const get = defineCommand({
  docs: { brief: 'Print one setting' },
  flags: jsonFlag,
  positional: [nameArgument],
  async func({ json }, name) {
    const settings = await runDaemonTask('settings', this.dir, {})
    assertValid(settings)
    if (!Object.hasOwn(settings.values, name))
      throw new ViolinError('usage', `there is no setting ${name}`, 'see `violin settings`')
    if (json === true) printJson({ name, value: settings.values[name] })
    else printLine(valueText(settings.values[name]))
  }
})

const set = defineCommand({
  docs: { brief: 'Change a setting' },
  flags: changeFlags,
  positional: [nameArgument, textArgument('VALUE', 'A number, a word, a list with commas, or JSON')],
  func(flags, name, value) {
    return change(this, name, value, flags)
  }
})

const unset = defineCommand({
  docs: { brief: 'Return a setting to its default' },
  flags: changeFlags,
  positional: [nameArgument],
  func(flags, name) {
    return change(this, name, null, flags)
  }
})

export const settings: RouteMap<Context> = buildRouteMap({
  routes: { show, get, check, set, unset },
  defaultCommand: 'show',
  docs: { brief: 'Print, check and change the settings of this host' }
})

async function change(
  context: Context,
  name: string,
  value: string | null,
  { json = false, yes = false }: FlagsOf<typeof changeFlags>
): Promise<void> {
  const stops = await findStops(context, { name, value }, yes)
  const losses = `stops ${listFirst(stops, maxNamed)} on this host`
  if (stops.length > 0)
    await confirm(`this ${losses}. Without \`keep:\` they lose their files. Continue?`, yes)
  const changed = await runDaemonTask('settings', context.dir, { change: { name, value } })
  const effect = await applyChange(context, name)
  if (json) return printJson({ ...changed, effect, stops })
  if (stops.length > 0) reportLine(`warning: the daemon ${losses}`)
  printLine(`${name} is ${settingText(name, changed.values[name])}`)
  printLine(effect)
}

/** Returns the machines that a change would stop. Asks for confirmation if the daemon cannot tell. */
async function findStops(
  context: Context,
  request: Parameters<Context['service']['previewSetting']>[0],
  yes: boolean
): Promise<readonly string[]> {
  try {
    return (await findDaemon(context)) === null ? [] : (await context.service.previewSetting(request)).stops
  } catch (error: unknown) {
    // The change itself reports an invalid value.
    if (errorData(error).code === 'usage') return []
    reportLine('warning: the daemon did not say whether this stops machines')
    await confirm('change it anyway?', yes)
    return []
  }
}

/** Asks the daemon to read the file, and returns when the change applies. */
async function applyChange(context: Context, name: string): Promise<string> {
  const { restart } = daemonRemedies(context.dir)
  const later =
    name === 'mdns'
      ? `it applies after a restart: ${restart}`
      : 'no restart is needed: the daemon applies it within a minute'
  try {
    if ((await findDaemon(context)) === null) return 'it applies when the daemon starts'
    await context.service.reloadSettings({})
  } catch {
    // The file is written. A daemon that is busy or too old finds it by itself.
    return later
  }
  if (name === 'hostsFile') return `to write the names now, restart: ${restart}`
  if (name === 'cpus' && process.getuid?.() !== 0)
    return 'it applies to VIOLINs that start on this host from now on'
  return delayed.has(name) ? later : 'no restart is needed: the daemon has applied it'
}

function assertValid({ error }: HostSettings): void {
  if (error !== null) throw errorFrom(error)
}

function settingText(name: string, value: unknown): string {
  return name === 'netns' && value === null ? 'null (only your own VIOLINs)' : valueText(value)
}

function valueText(value: unknown): string {
  if (typeof value === 'string') return value
  const isWordList = Array.isArray(value) && value.length > 0 && value.every((one) => typeof one === 'string')
  return isWordList ? value.join(', ') : JSON.stringify(value)
}
