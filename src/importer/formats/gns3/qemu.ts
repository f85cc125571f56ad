/** Reads a QEMU node of a GNS3 project, with the defaults of gns3-server (compute/qemu/qemu_vm.py). */
import { diskNameOf } from '#core/spec/image-reference.ts'
import { vendorGuide } from '../../disk.ts'
import type { ForeignNic, Place, ForeignDisk } from '../../foreign.ts'
import type { ProjectContext } from './docker.ts'
import type { Gns3Node } from './file.ts'

const defaults = { ram: 256, adapters: 1, adapterType: 'e1000' } as const
/** The firmware of UEFI, which projects before GNS3 2.2.39 name as their BIOS. */
const uefiFile = /ovmf/i

/** Returns the disk that a node boots; null: it has none, or is no PC. */
export function qemuDisk(
  node: Gns3Node,
  linked: readonly ForeignNic[],
  context: ProjectContext
): ForeignDisk | null {
  const { hda_disk_image: file, platform, qemu_path: program, ram, cpus, ...more } = node.properties
  const processor = platform ?? /qemu-system-(\w+)/.exec(program ?? '')?.[1] ?? 'x86_64'
  if (!file || more.kernel_image || !/^(?:x86_64|i386)/.test(processor)) return null
  const card = more.adapter_type ?? defaults.adapterType
  const nic = card.startsWith('virtio') ? 'virtio' : 'e1000'
  const bus = more.hda_disk_interface ?? 'none'
  const controller = bus === 'virtio' ? bus : 'ide'
  const cards = new Set([card, ...(node.custom_adapters ?? []).map((one) => one.adapter_type ?? card)])
  const otherCards = [...cards].filter((one) => one.replace(/^virtio.*/, 'virtio') !== nic)
  const omitted = omittedProperties(node)
  const hasChanges = context.folder.files.includes(`project-files/qemu/${node.node_id}/hda_disk.qcow2`)
  return {
    image: diskNameOf(file),
    source: file,
    memoryMiB: Math.ceil(ram ?? defaults.ram),
    cpus: cpus ?? 1,
    nic,
    controller,
    isUefi: more.uefi === true || uefiFile.test(more.bios_image ?? ''),
    hasSeed: false,
    parts: { nics: allAdapters(node, linked, context.project.placeOf(node.node_id)) },
    differences: [
      `boots its own system, and we cannot test the images of vendors; see ${vendorGuide}`,
      ...(hasChanges ? ['boots without the changes that GNS3 saved to its disk'] : []),
      ...(omitted.length === 0 ? [] : [`runs without its ${omitted.join(', ')}`]),
      ...(otherCards.length === 0
        ? []
        : [`has ${nic} cards instead of ${otherCards.join(', ').slice(0, 100)}`]),
      ...(bus === controller || bus === 'none' ? [] : [`has an IDE disk instead of ${bus.slice(0, 20)}`])
    ]
  }
}

function omittedProperties({ properties }: Gns3Node): string[] {
  const names = [
    'hdb_disk_image',
    'hdc_disk_image',
    'hdd_disk_image',
    'cdrom_image',
    'options',
    'tpm'
  ] as const
  const { bios_image: bios, options } = properties
  // VIOLIN's machines have no display anyway.
  const set = { ...properties, options: options?.replace('-nographic', '').trim() }
  return [...names.filter((name) => set[name]), ...(bios && !uefiFile.test(bios) ? ['bios_image'] : [])]
}

/** The system numbers its interfaces by their order, so adapters without a link must exist, too. */
function allAdapters(
  { name: node, properties }: Gns3Node,
  linked: readonly ForeignNic[],
  place: Place
): ForeignNic[] {
  const numbered = Array.from(
    { length: properties.adapters ?? defaults.adapters },
    (_, index): ForeignNic => {
      const name = `eth${index}`
      const unlinked = {
        name,
        network: `${node}-${name}`,
        link: { down: true, carrier: false },
        place
      } as const
      return linked.find((nic) => nic.name === name) ?? unlinked
    }
  )
  return [...new Set([...numbered, ...linked])]
}
