/** The interfaces of a release on which programs rely. Later releases may add to them, but remove and change nothing. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type * as Stricli from '@stricli/core'
import type { Shapes } from './command-line.ts'

export interface Interfaces {
  /** Flags of each command. */
  readonly flags: Readonly<Record<string, readonly string[]>>
  /** Exit status of each error code. */
  readonly status: Readonly<Record<string, number>>
  /** HTTP paths of the API. */
  readonly routes: readonly string[]
  /** Exports of the library with the methods of its classes, and the public names of the Python package. */
  readonly exports: readonly string[]
}

export interface ReleasedInterfaces extends Interfaces {
  /** What each command prints with `--json`. */
  readonly json: Shapes
}

export const releasedPath: string = join(import.meta.dirname, 'released.json')

/** Returns the interfaces of the previous release. */
export function readReleased(): ReleasedInterfaces {
  return JSON.parse(readFileSync(releasedPath, 'utf8')) as ReleasedInterfaces
}

/** Returns the interfaces of the source in a folder. */
export async function interfacesOf(folder: string): Promise<Interfaces> {
  const load = <T>(path: string): Promise<T> => import(join(folder, 'src', path)) as Promise<T>
  const cli = await load<{ buildApp(run: () => number): unknown }>('cli/app.ts')
  const errors = await load<{ errorCodes: Interfaces['status'] }>('core/base/errors.ts')
  const api = await load<{ methods: object; methodPath(method: string): string }>('api/methods.ts')
  // Only the library that has built the commands recognises their groups.
  const stricli = await load<typeof Stricli>('../node_modules/@stricli/core/dist/index.js')
  return {
    flags: flagsOf(stricli, await cli.buildApp(() => 1)),
    status: errors.errorCodes,
    routes: Object.keys(api.methods)
      .map((method) => api.methodPath(method))
      .toSorted(),
    exports: [...exportsOf(await load<object>('library/index.ts')), ...pythonNamesIn(folder)]
  }
}

function flagsOf(stricli: typeof Stricli, app: unknown): Interfaces['flags'] {
  const help = stricli.generateHelpTextForAllCommands(app as Stricli.Application<Stricli.CommandContext>)
  return Object.fromEntries(
    help.map(([command, text]) => [
      command,
      [...new Set<string>(text.match(/(?<=[\s[])--[a-z][\w-]*/g))].toSorted()
    ])
  )
}

function exportsOf(library: object): string[] {
  return Object.entries(library).flatMap(([name, value]: [string, { readonly prototype?: object }]) => {
    const methods = Object.getOwnPropertyNames(value.prototype ?? {}).filter((one) => one !== 'constructor')
    return [name, ...methods.toSorted().map((method) => `${name}.${method}`)]
  })
}

/** Returns the names in `__all__`, and the public methods of these classes. */
function pythonNamesIn(folder: string): string[] {
  const source = globSync(join(folder, 'python/violin/*.py'))
    .map((path) => readFileSync(path, 'utf8'))
    .join('\n')
  const names = /^__all__ = \[([^\]]*)/m.exec(source)?.[1]?.match(/\w+/g) ?? []
  return names.flatMap((name) => {
    const body = new RegExp(`^class ${name}\\b.*\\n(?: .*\\n|\\n)*`, 'm').exec(source)?.[0] ?? ''
    const methods = new Set(body.match(/(?<=^ {4}def )[a-z]\w*/gm))
    return [`python ${name}`, ...[...methods].toSorted().map((method) => `python ${name}.${method}`)]
  })
}
