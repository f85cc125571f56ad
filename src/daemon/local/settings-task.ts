/** Reads and changes the settings for `violin settings`, with or without a running daemon. */
import { existsSync } from 'node:fs'
import { totalmem } from 'node:os'
import type { HostSettings, Tasks } from '#api/tasks.ts'
import { ViolinError } from '#core/base/errors.ts'
import { noHostError } from './identity.ts'
import { settingFromText, settingsProblem } from './settings-file.ts'
import { Settings } from './settings.ts'

/** Returns the settings that a daemon would use. Throws ViolinError `usage` if it would not start. */
export function readSettings(dir: string): Promise<Settings> {
  return Settings.load(dir, Math.floor(totalmem() / 2 ** 20), { isReadOnly: true })
}

/** Returns the value that a user typed; undefined: the default. Throws ViolinError `usage`. */
export function validValue({
  name,
  value: text
}: {
  readonly name: string
  readonly value: string | null
}): unknown {
  const value = text === null ? undefined : settingFromText(name, text)
  const problem = settingsProblem(name, value)
  if (problem !== null) throw new ViolinError('usage', problem, 'see `violin settings`')
  return value
}

/** Makes a change if one is given, and returns the settings. Throws ViolinError; the file then stays as it was. */
export async function settingsTask(dir: string, { change }: Tasks['settings'][0]): Promise<HostSettings> {
  const settings = await readSettings(dir)
  if (change !== undefined) {
    const value = validValue(change)
    if (!existsSync(dir)) throw noHostError(dir)
    await settings.set(change.name, value)
  }
  const { path, values, file, error, notice } = settings
  return {
    file: path,
    values,
    stated: Object.keys(file),
    lendsByDefault: settings.lendsByDefault,
    error: error === null ? null : { ...error.toData(), message: notice ?? '' }
  }
}
