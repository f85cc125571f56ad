/** The flags and arguments for Compose files. */
import { resolve } from 'node:path'
import { findComposeFile } from '#client/input/compose/open.ts'
import type { ComposeOptions } from '#client/input/compose/read.ts'
import type { Argument, FlagsOf } from './command.ts'
import {
  type ListFlag,
  listFlag,
  type SwitchFlag,
  switchFlag,
  textArgument,
  type topologyFlags,
  topologySettings
} from './flags.ts'
import { namesSource } from '#client/input/topology-file.ts'

export const composeFlags: {
  profile: ListFlag
  envFile: ListFlag
  internet: SwitchFlag
  'no-deps': SwitchFlag
} = {
  profile: listFlag('NAME', 'Turn on the services of a Compose profile'),
  envFile: listFlag('FILE', 'Read the variables of a Compose file from FILE instead of .env'),
  internet: switchFlag('Let the services of a Compose file reach the Internet through this host'),
  'no-deps': switchFlag('Leave the dependencies of a chosen service as they are')
}

export const recreateFlag: { forceRecreate: SwitchFlag } = {
  forceRecreate: switchFlag('Give services the files of their images, even without a change')
}

export const sourceUsage = '[FLAG...] [FILE] [SERVICE...]'
export const sourceArguments: {
  readonly kind: 'array'
  readonly parameter: Argument<string>
  readonly minimum: 0
} = {
  kind: 'array',
  parameter: textArgument(
    'FILE',
    'Topology, lab, Compose file or - (default: the one here); then any services to choose'
  ),
  minimum: 0
}

type Flags = FlagsOf<typeof topologyFlags & typeof composeFlags & typeof recreateFlag>
type Settings = ReturnType<typeof topologySettings> & Pick<ComposeOptions, 'choice' | 'internet'>

/** As {@link topologySettings}. Compose has a variable for its profiles and its env files. */
export function projectSettings(
  {
    profile = [],
    envFile = [],
    set = [],
    internet,
    'no-deps': withoutDependencies,
    forceRecreate: recreates,
    ...flags
  }: Flags,
  services: readonly string[]
): Settings {
  const lists = { COMPOSE_PROFILES: profile, COMPOSE_ENV_FILES: envFile.map((file) => resolve(file)) }
  const own = Object.entries(lists).flatMap(([name, list]) =>
    list.length === 0 ? [] : [[name, list.join()] as const]
  )
  const choice =
    services.length > 0 || recreates === true ? { services, withoutDependencies, recreates } : undefined
  return { ...topologySettings({ ...flags, set: [...set, ...own] }), internet, choice }
}

/** Splits `[FILE] [SERVICE...]`. Beside a Compose file, a plain word is a service, even if it also names the folder of its build. */
export function splitSource(words: readonly string[]): {
  file: string | undefined
  services: readonly string[]
} {
  const [first = '-', ...rest] = words
  const isService = /^\w[\w.-]*$/.test(first) && findComposeFile('.') !== null && !namesSource(first)
  return isService ? { file: undefined, services: words } : { file: words[0], services: rest }
}
