/** Finds the kernel features that the scripts and FRR configurations of a machine use, and describes those that are missing. */
import { latin1Text } from '../base/text-file.ts'
import { listFirst } from '../base/list-first.ts'
import { withoutComments } from '../base/shell.ts'
import type { MachineDriver } from '../spec/drivers.ts'
import { tinyImage } from '../spec/image.ts'
import { type KernelFeature, kernelFeatures } from '../spec/kernel-features.ts'
import type { EntityFile, SpecEntity } from '../spec/spec.ts'
import type { ExperimentStep } from './experiment.ts'

/** Characters of a line that are searched. */
const maxLine = 1_000
/** Larger files are programs or data, and are not searched. */
export const maxSearchedBytes: number = 256 * 1024
/** Number of machines that one warning names. */
const maxNames = 3

type Scripted = Pick<SpecEntity, 'run' | 'files'>

/** The names of the features that the kernels of a host lack. */
export interface KernelGaps extends Readonly<Record<Exclude<MachineDriver, 'qemu'>, readonly string[]>> {
  /** Its virtual machines have the kernel of `violin kernel build`, which needs no modules. */
  readonly hasBuiltKernel: boolean
}

interface Line {
  readonly text: string
  readonly place: string
  readonly language: 'command' | 'frr'
}

/** Returns the names of the features that a machine uses, each with the first place, such as `r1.startup:4`. */
export function kernelNeedsOf({ run, files }: Scripted): Map<string, string> {
  const needs = new Map<string, string>()
  for (const { text, place, language } of [...scriptLines(run), ...files.flatMap(fileLines)])
    for (const name of featuresOf(text, language)) if (!needs.has(name)) needs.set(name, place)
  return needs
}

/** Returns the names of the features that one line uses. */
export function featuresOf(line: string, language: Line['language']): string[] {
  const start = line.slice(0, maxLine)
  const text = start.includes('#') ? withoutComments(start) : start
  return Object.keys(kernelFeatures).filter((name) => kernelFeatures[name]?.[language]?.test(text) === true)
}

/** Returns the lines of `run:`. Those of an imported lab have their places in the lab (importer/output/script.ts). */
function scriptLines(run: string): Line[] {
  let lab: { readonly name: string; readonly end: string; readonly start: number } | null = null
  return run.split('\n').map((text, index): Line => {
    const [, name, end = ''] = /^script (\S+) <<'(\w+)'$/.exec(text) ?? []
    if (lab === null) lab = name === undefined ? null : { name, end, start: index }
    else if (text === lab.end) lab = null
    const own = text.startsWith('run ') ? `\`${text.slice(4, 100)}\`` : `run:${index + 1}`
    return { text, place: lab === null ? own : `${lab.name}:${index - lab.start}`, language: 'command' }
  })
}

function fileLines({ path, data }: EntityFile): Line[] {
  const isFrr = /^\/etc\/frr\/\w+\.conf$/.test(path)
  const isScript =
    path.endsWith('.sh') || path === '/etc/network/interfaces' || latin1Text(data.subarray(0, 2)) === '#!'
  if (!(isFrr || isScript) || data.length > maxSearchedBytes) return []
  return latin1Text(data)
    .split('\n')
    .map((text, index) => ({ text, place: `${path}:${index + 1}`, language: isFrr ? 'frr' : 'command' }))
}

/** Returns the commands that prepare the kernel of a virtual machine. They ignore failures: `tiny` has no modules. */
export function prepareKernel(entity: Scripted): string {
  return [...kernelNeedsOf(entity).keys()]
    .flatMap((name) => kernelFeatures[name]?.prepare ?? [])
    .map((commands) => `{ ${commands}; } 2>/dev/null || :\n`)
    .join('')
}

/** A machine with the kernels of the host that runs it. */
export interface PlacedNeeds {
  readonly entity: Pick<SpecEntity, 'name' | 'driver' | 'image'>
  readonly needs: ReadonlyMap<string, string>
  readonly host: string
  readonly gaps: KernelGaps
}

/** Returns one warning for each feature that machines use and do not get. */
export function kernelWarnings(machines: readonly PlacedNeeds[]): string[] {
  const missing = machines.flatMap((machine) =>
    [...machine.needs].flatMap(([name, place]) => {
      const text = describeGap(name, machine)
      return text === null ? [] : [{ text, user: `${machine.entity.name} (${place})` }]
    })
  )
  return Array.from(
    Map.groupBy(missing, ({ text }) => text),
    ([text, group]) => {
      const users = group.map(({ user }) => user)
      return `${listFirst(users, maxNames)}: ${text}`
    }
  )
}

function describeGap(name: string, { entity: { driver, image }, host, gaps }: PlacedNeeds): string | null {
  const { label, module, isLoadedByHand } = kernelFeatures[name] as KernelFeature
  const build = `run \`violin kernel build\` on ${host}`
  const lacksModules = image.name === tinyImage.name && !gaps.hasBuiltKernel
  // It has all modules of its kernel, or the unknown kernel of a disk image.
  if (driver === 'qemu') return null
  if (driver === 'uml') {
    if (gaps.uml.includes(name)) return `the default kernel of virtual machines lacks ${label}; ${build}`
    return lacksModules ? `the image tiny has no kernel module for ${label}; use \`image: router\`` : null
  }
  if (!gaps.netns.includes(name)) return null
  const remedies = [
    `use \`--driver uml\` or \`driver: uml\`${lacksModules ? ' with `image: router`' : ''}`,
    ...(gaps.uml.includes(name) ? [`and ${build}`] : []),
    ...(isLoadedByHand === true ? [`or try \`modprobe ${module}\` on ${host}`] : [])
  ]
  return `the kernel of ${host} lacks ${label}; ${remedies.join(', ')}`
}

/** Returns the modules that a failed step may lack, as warnings. A plan cannot name them, because it has only the topology. */
export function moduleHints(
  { name, action }: Pick<ExperimentStep, 'name' | 'action'>,
  machines: readonly { readonly name: string; readonly driver: string; readonly host: string | null }[]
): string[] {
  if (action.kind !== 'exec') return []
  const machine = machines.find((one) => one.name === action.entity)
  if (machine?.driver !== 'netns' || machine.host === null) return []
  const lines = action.run.split('\n')
  return Object.values(kernelFeatures)
    .filter(
      ({ isLoadedByHand, command }) => isLoadedByHand === true && lines.some((line) => command.test(line))
    )
    .map(
      ({ label, module }) =>
        `${name} uses ${label}; if ${machine.host} lacks it, run \`modprobe ${module}\` there`
    )
}
