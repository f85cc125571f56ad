/** Prepares a node of a lab for the topology: valid names, its addresses and its files. */
import { contentAt } from '#core/spec/line-ends.ts'
import { defaultDriver, driverTraits, type MachineDriver } from '#core/spec/drivers.ts'
import { referenceRemedy } from '#core/spec/image-reference.ts'
import { maxNicsPerEntity } from '#core/spec/spec.ts'
import { imageReference, type MissingImages } from '../container.ts'
import { withDisk } from '../disk.ts'
import { type ForeignFile, type ForeignNode, type LabTool, Notes } from '../foreign.ts'
import {
  boundFrrConf,
  configOfDaemons,
  findFrr,
  isFrr,
  isGeneratedFrrFile,
  noteAddedDaemons,
  noteIgnoredSettings,
  withChecksum
} from '../services/frr.ts'
import { withHostsFile } from '../network/hosts-file.ts'
import { withInterfaces } from '../startup/ifupdown.ts'
import { NameAllocator } from '../name-allocator.ts'
import { portNetwork } from '../network/real-network.ts'
import { shutdownFile } from './script.ts'
import type { Node, NodeOptions } from '../node.ts'
import { commandsIn, readCommands, servicesIn } from '../startup/commands.ts'

/** Reads a node, and adds notes for unsupported parts. */
export function readNode(
  node: ForeignNode,
  tool: LabTool | null,
  naming: NameAllocator,
  notes: Notes,
  { driver: chosen = defaultDriver, missingImages, isLive }: NodeOptions
): Node {
  const foreign = withDisk(node, missingImages, notes)
  const driver = foreign.disk === undefined ? chosen : 'qemu'
  const image = ownImageOf(foreign, missingImages, notes)
  const nics = readNics(foreign, driver, notes)
  const networks = new Set(nics.map(({ network }) => network).filter((network) => network !== portNetwork))
  const mayBeTiny = image === null && driverTraits[driver].sharesHostKernel
  const writable = mayBeTiny ? withoutPrograms(foreign, notes) : foreign.files
  const files = writable.map((file) => ({ ...file, data: contentAt(file.path, file.data) }))
  // The topology gets the originals, so that `plan` lists the files that it converts.
  const originals = new Map(files.map((file, index) => [file, writable[index]]))
  // The programs of its own image read all files. In Kathará, scripts and users edit them before FRR starts.
  const readsFiles = image !== null || tool === 'kathara'
  const bound = isLive === true ? boundFrrConf(foreign) : undefined
  const keepsFiles = readsFiles || bound !== undefined
  const {
    conf: own,
    addresses,
    ipv6,
    rest
  } = findFrr({ ...foreign, files }, keepsFiles ? new Notes() : notes)
  const services = servicesIn(commandsIn(foreign.commands, true))
  const startsBare = image === null && services.some(({ service }) => isFrr(service))
  const conf = bound ?? own ?? (startsBare ? configOfDaemons([], foreign.place) : null)
  if (own !== null && tool !== null && !readsFiles) noteAddedDaemons(foreign, own, notes)
  if (conf !== null && tool !== null && image === null) noteIgnoredSettings(foreign, notes)
  const kept = keepsFiles
    ? files
        .filter((file) => image !== null || conf === null || !isGeneratedFrrFile(file))
        // A bound file can return to the lab's folder.
        .map((file) => (file.bind === undefined ? withoutComments(file) : file))
    : rest
  const names = new Set(nics.filter((nic) => nic.name === nic.foreign).map(({ foreign: one }) => one))
  const lines = [...withInterfaces(foreign), ...(foreign.implied ?? [])]
  const commands = readCommands(lines, names)
  const shutdown = shutdownFile(foreign)
  const name = naming.entityName(foreign.name, 'node')
  const all = [...kept.map((file) => originals.get(file) ?? file), ...(shutdown === null ? [] : [shutdown])]
  return {
    foreign,
    name,
    kind: conf !== null ? 'router' : (foreign.kind ?? (networks.size > 1 ? 'router' : 'host')),
    image,
    nics,
    commands,
    addresses: new Map([...addresses, ...commands.addresses]),
    ipv6: new Map([...ipv6, ...commands.ipv6]),
    frr: image !== null || conf === null ? null : readsFiles ? withChecksum(conf, files) : conf,
    files: withHostsFile(all, foreign, name, tool)
  }
}

function readNics(foreign: ForeignNode, driver: MachineDriver, notes: Notes): Node['nics'] {
  const nicNaming = new NameAllocator()
  const maxNics = driverTraits[driver].maxNics ?? maxNicsPerEntity
  const imported = foreign.nics.slice(0, maxNics)
  const remedy =
    maxNics < maxNicsPerEntity && foreign.disk === undefined
      ? 'use --driver uml or netns'
      : 'remove links of the node, or combine them as VLANs'
  for (const { name, place } of foreign.nics.slice(maxNics))
    notes.add(
      place,
      'links',
      `${name} of ${foreign.name} is not imported: ${driver === 'qemu' ? 'a `qemu` machine' : 'a machine'} has at most ${maxNics} vNICs; ${remedy}`
    )
  return imported.map((nic) => {
    const name = nicNaming.nicName(nic.name)
    if (name !== nic.name)
      notes.add(nic.place, 'names', `${nic.name.slice(0, 100)} of ${foreign.name} is renamed to ${name}`)
    const { mac, mtu } = nic
    return {
      foreign: nic.name,
      name,
      network: nic.network,
      link: nic.link ?? {},
      ...(mac === undefined ? {} : { mac }),
      ...(mtu === undefined ? {} : { mtu })
    }
  })
}

/** Returns the files of a node outside the folders of programs, which are read-only in a `netns` machine with `tiny`. */
function withoutPrograms({ name, files }: ForeignNode, notes: Notes): ForeignFile[] {
  return files.filter(({ path, place }) => {
    const folder = /^(?:\/usr)?\/s?bin(?=\/)/.exec(path)?.[0]
    const why = `${folder} is read-only; put the file in /usr/local/bin, or use --driver uml`
    if (folder !== undefined)
      notes.add(place, 'files', `${path.slice(0, 300)} of ${name} is not imported: ${why}`)
    return folder === undefined
  })
}

/** Returns the reference of the image that a node keeps; null: an image of VIOLIN replaces it. */
function ownImageOf({ image }: ForeignNode, missingImages: MissingImages, notes: Notes): string | null {
  if (image === null) return null
  const reference = imageReference(image.reference)
  const why = reference === null ? `it is not valid; ${referenceRemedy}` : missingImages.get(reference)
  if (why === undefined) return reference
  notes.add(image.place, 'images', `an image of VIOLIN replaces ${image.reference.slice(0, 100)}: ${why}`)
  return null
}

/** Removes the comments of the file that lists FRR's daemons: many routers have a copy, and a record is small. */
function withoutComments(file: ForeignFile): ForeignFile {
  if (file.path !== '/etc/frr/daemons') return file
  const text = Buffer.from(file.data).toString('latin1')
  return { ...file, data: Buffer.from(text.replaceAll(/^\s*(#.*)?\n/gm, ''), 'latin1') }
}
