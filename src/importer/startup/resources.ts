/** Converts the limits of a container to those of a machine. */
import { latin1Text } from '#core/base/text-file.ts'
import { frrDaemonsPath } from '#core/routing/config-paths.ts'
import { enabledDaemons } from '#core/routing/frr.ts'
import { defaultDriver, driverTraits, type MachineDriver } from '#core/spec/drivers.ts'
import { filesMemory, nicsMemory, standardMemory } from '#core/spec/memory.ts'
import type { Notes } from '../foreign.ts'
import type { Node, NodeOptions } from '../node.ts'

/** Memory that a virtual machine or FRR needs, MiB. */
const usualMemoryMiB = 64
/** Memory that the files and the shell of an image of VIOLIN need, MiB. */
const smallMemoryMiB = 16
/** The default memory of a virtual machine has room for this many daemons of FRR, and for vtysh. */
const usualDaemons = 7
const daemonMiB = 8

export interface Memory {
  /** Null: the default. */
  readonly machineMiB: number | null
  /** Limit of the programs in a virtual machine, whose kernel needs more; null: none. */
  readonly programsMiB: number | null
}

/** Returns the memory of a node, and adds a note if it needs more than the lab states. */
export function memoryOf(node: Node, { driver = defaultDriver }: NodeOptions, notes: Notes): Memory {
  const { memoryMiB: statedMiB, disk, place } = node.foreign
  if (statedMiB === null) return { machineMiB: memoryForDaemons(node, driver), programsMiB: null }
  const filesMiB = filesMemory({ files: node.files })
  const isPlain = node.frr === null && disk === undefined
  // A namespace has one limit for its files and its programs.
  const isSmall = isPlain && (!driverTraits[driver].sharesHostKernel || filesMiB === 0)
  const leastMiB = isSmall ? smallMemoryMiB : usualMemoryMiB
  if (statedMiB < leastMiB)
    notes.add(place, 'memory', `${node.name} gets ${leastMiB} MiB of memory instead of ${statedMiB}`)
  // The limit of a container does not cover the buffers of its interfaces.
  const nicsMiB = disk === undefined ? nicsMemory({ driver, nics: node.nics }) : 0
  const mib = Math.max(leastMiB, Math.min(statedMiB, 999_999 - nicsMiB))
  return driverTraits[driver].sharesHostKernel || mib >= usualMemoryMiB
    ? { machineMiB: mib + nicsMiB, programsMiB: null }
    : { machineMiB: usualMemoryMiB + filesMiB + nicsMiB + mib, programsMiB: mib }
}

/** Returns the memory of a virtual machine that runs many daemons of FRR; null: the default suffices. */
function memoryForDaemons({ files, foreign, image, nics }: Node, driver: MachineDriver): number | null {
  // Another image can have an init, whose default is larger.
  if (image !== null && foreign.image?.startsFrr !== true) return null
  const list = files.find(({ path }) => path === frrDaemonsPath)
  const further = list === undefined ? 0 : enabledDaemons(latin1Text(list.data)).length - usualDaemons
  if (further <= 0 || driverTraits[driver].sharesHostKernel) return null
  const addedMiB = further * daemonMiB + filesMemory({ files }) + nicsMemory({ driver, nics })
  return standardMemory(image ?? 'router', driver) + addedMiB
}

/** Adds a note if a node can use more processors than the lab permits. A virtual machine has one, unless its disk states more. */
export function noteCpuLimit(
  { name, foreign }: Node,
  { driver = defaultDriver }: NodeOptions,
  notes: Notes
): void {
  const { cpuLimit, disk } = foreign
  if (cpuLimit === undefined) return
  const cpus = disk === undefined ? (driverTraits[driver].sharesHostKernel ? Infinity : 1) : (disk.cpus ?? 1)
  if (cpus <= cpuLimit.cpus) return
  const can =
    cpus === Infinity
      ? 'all processors of its host'
      : `${cpus} whole ${cpus === 1 ? 'processor' : 'processors'}`
  notes.add(cpuLimit.place, 'settings', `\`cpu\` is not imported: ${name} can use ${can}`)
}
