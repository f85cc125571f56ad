/**
 * The texts of `violin --help` and `violin --version`. They need the code of all commands, so the bundler replaces this
 * module by the values of its exports, which must be JSON and the same on every host.
 */
import { describeVersion, loadVerbs } from './app.ts'

/** The line about each command, by its name. */
export const briefs: Readonly<Record<string, string>> = Object.fromEntries(
  Object.entries(await loadVerbs()).map(([name, { brief }]) => [name, brief])
)

export const versionText: string = await describeVersion()
