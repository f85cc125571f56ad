/** The parts of a GNS3 project file (`*.gns3`, JSON) that the import reads. */
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import type { Parsed } from '#core/base/fields.ts'
import type { Place } from '../../foreign.ts'

const maxNodes = 5_000
const maxLinks = 16_000

export type Gns3Node = Parsed<typeof node>
export type Gns3Link = Parsed<typeof link>

export interface Gns3Project extends Parsed<typeof project> {
  /** Returns the place of the node or link with an id. */
  readonly placeOf: (id: string) => Place
}

const name = z.string().max(1_000)
const number = z.int().min(0).max(9_999)

const node = z.object({
  node_id: name,
  node_type: name,
  name,
  custom_adapters: z
    .array(z.object({ adapter_number: number, mac_address: name.nullish(), adapter_type: name.nullish() }))
    .nullish(),
  properties: z
    .object({
      hda_disk_image: z.string().nullish(),
      hdb_disk_image: z.string().nullish(),
      hdc_disk_image: z.string().nullish(),
      hdd_disk_image: z.string().nullish(),
      hda_disk_interface: z.string().nullish(),
      cdrom_image: z.string().nullish(),
      bios_image: z.string().nullish(),
      kernel_image: z.string().nullish(),
      adapter_type: z.string().nullish(),
      platform: z.string().nullish(),
      qemu_path: z.string().nullish(),
      options: z.string().nullish(),
      /** MiB, of a QEMU node. */
      ram: z.number().min(0).nullish(),
      cpus: number.nullish(),
      uefi: z.boolean().nullish(),
      tpm: z.boolean().nullish(),
      image: name.nullish(),
      adapters: number.nullish(),
      start_command: z.string().nullish(),
      environment: z.string().nullish(),
      extra_hosts: z.string().nullish(),
      mac_address: name.nullish(),
      /** MiB. */
      memory: z.number().nullish(),
      startup_script: z.string().nullish(),
      ports_mapping: z
        .array(
          z.object({ port_number: number, type: name.nullish(), vlan: z.coerce.number().int().nullish() })
        )
        .nullish()
    })
    .prefault({})
})

const link = z.object({
  link_id: name.nullish(),
  nodes: z.array(z.object({ node_id: name, adapter_number: number, port_number: number })),
  filters: z.record(name, z.array(z.union([z.number(), z.string()]))).nullish(),
  suspend: z.boolean().nullish()
})

const project = z.object({
  name,
  variables: z.array(z.object({ name, value: z.string().nullish() })).nullish(),
  topology: z.object({ nodes: z.array(node).max(maxNodes), links: z.array(link).max(maxLinks).prefault([]) })
})

/** Throws `topology-invalid`. */
export function parseGns3(text: string, file: string): Gns3Project {
  const remedy = 'open the project in GNS3 2.0 or later, which saves it again'
  let json: unknown
  try {
    json = JSON.parse(text)
  } catch (error: unknown) {
    const line = /\(line (\d+)/.exec(String(error))?.[1]
    throw new ViolinError(
      'topology-invalid',
      `${file}${line === undefined ? '' : `:${line}`}: not valid JSON`,
      remedy
    )
  }
  const { data, error } = project.safeParse(json)
  if (data === undefined) {
    const [{ path, message } = { path: [], message: '' }] = error.issues
    const where = JSON.stringify(path.join('.').slice(0, 100))
    throw new ViolinError(
      'topology-invalid',
      `${file} is not a project of GNS3 2 or 3: ${where}: ${message}`,
      remedy
    )
  }
  // GNS3 writes the links first, so the last line with the id of a node is the node's own.
  const lines = new Map(
    text.split('\n').map((line, index) => [/^\s*"(?:node|link)_id": *"([^"]*)"/.exec(line)?.[1], index + 1])
  )
  return { ...data, placeOf: (id) => ({ file, line: lines.get(id) ?? 0 }) }
}
