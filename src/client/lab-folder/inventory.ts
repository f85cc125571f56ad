/** Writes the inventory of a lab for Ansible, as containerlab does. */
import { networkInterfaces } from 'node:os'
import { stringify } from 'yaml'
import type { Service } from '#api/contract.ts'
import type { Progress } from '#api/results.ts'
import { reasonOf } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { hostBridge } from '#core/spec/host-interface.ts'
import { noAddress, type Topology } from '#core/spec/spec.ts'
import type { ForeignInventory, ForeignLab } from '#importer/foreign.ts'
import { NameAllocator } from '#importer/name-allocator.ts'
import { LocalFolder } from './local-folder.ts'

const path = '/ansible-inventory.yml'

/** Passes on the rows of `apply`, and writes the inventory before the last one. The lab also runs without that file. */
export async function* withInventory(
  rows: AsyncIterable<Progress>,
  service: Service,
  topology: Topology,
  lab: ForeignLab
): AsyncGenerator<Progress> {
  for await (const row of rows) {
    try {
      if (row.kind === 'done') await writeInventory(service, topology, lab)
    } catch (error: unknown) {
      yield { kind: 'warning', text: `the inventory for Ansible is not written: ${reasonOf(error)}` }
    }
    yield row
  }
}

async function writeInventory(service: Service, topology: Topology, lab: ForeignLab): Promise<void> {
  const { inventory } = lab
  if (inventory === undefined || topology.labFolder === undefined) return
  if (/[/\p{Cc}]/u.test(inventory.folder)) throw new Error('the name of the lab is not valid for a folder')
  // Ansible would configure the nodes of the other lab.
  const addresses = (await isSubnetOfAnother(service, topology, lab)) ? new Map() : addressesOf(lab, topology)
  const data = Buffer.from(formatInventory(inventory, addresses))
  const local = new LocalFolder(topology.labFolder, inventory.folder)
  const old = local.read().entries.get(path)
  if (old === undefined || !data.equals(local.contentOf(path)))
    local.write(path, { data, mode: 0o644, modified: Date.now() / 1_000 }, old)
}

/** Returns whether this host has the gateway address of the lab's management network in another network. */
async function isSubnetOfAnother(
  service: Service,
  { name }: Topology,
  { hostAddress }: ForeignLab
): Promise<boolean> {
  const own = Object.values(networkInterfaces()).flatMap((addresses = []) => addresses)
  if (!own.some(({ address }) => address === hostAddress)) return false
  const { entities } = await service.topology({ name })
  return !entities.some(({ jetway, nics }) => jetway?.bridge === hostBridge && nics[0]?.ip === hostAddress)
}

/** Returns the management address of each node that has one. */
function addressesOf({ nodes }: ForeignLab, { entities }: Topology): Map<string, string> {
  const naming = new NameAllocator()
  return new Map(
    nodes.flatMap(({ name }) => {
      const ip = findByName(entities, naming.entityName(name, 'node'))?.nics[0]?.ip ?? noAddress
      return ip === noAddress ? [] : [[name, ip] as const]
    })
  )
}

function formatInventory({ hosts }: ForeignInventory, addresses: ReadonlyMap<string, string>): string {
  const children = new Map<string, { readonly hosts: Map<string, object> }>()
  for (const { node, name, groups, hasAddress, user, password } of hosts)
    for (const group of groups) {
      const members = children.getOrInsert(group, { hosts: new Map() })
      const address = hasAddress ? addresses.get(node) : undefined
      members.hosts.set(name, { ansible_host: address, ansible_user: user, ansible_password: password })
    }
  // Ansible reads YAML 1.1, in which a name such as `no` needs quotes.
  return stringify({ all: { vars: { ansible_httpapi_use_proxy: false }, children } }, { compat: 'yaml-1.1' })
}
