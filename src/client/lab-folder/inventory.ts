/** Writes the inventory of a lab for Ansible, as containerlab does. */
import { stringify } from 'yaml'
import { reasonOf } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { noAddress, type Topology } from '#core/spec/spec.ts'
import type { ForeignInventory, ForeignLab } from '#importer/foreign.ts'
import { NameAllocator } from '#importer/name-allocator.ts'
import { LocalFolder } from './local-folder.ts'

const path = '/ansible-inventory.yml'

/** `topology` has the addresses that running nodes keep. A failure is only a note, because the lab runs without the file. */
export function writeInventory(lab: ForeignLab, topology: Topology, note: (text: string) => void): void {
  const { inventory } = lab
  if (inventory === undefined || topology.labFolder === undefined) return
  try {
    if (/[/\p{Cc}]/u.test(inventory.folder)) throw new Error('the name of the lab is not valid for a folder')
    const data = Buffer.from(formatInventory(inventory, addressesOf(lab, topology)))
    const local = new LocalFolder(topology.labFolder, inventory.folder)
    const old = local.read().entries.get(path)
    if (old === undefined || !data.equals(local.contentOf(path)))
      local.write(path, { data, mode: 0o644, modified: Date.now() / 1_000 }, old, true)
  } catch (error: unknown) {
    note(`the inventory for Ansible is not written to ${topology.labFolder}: ${reasonOf(error)}`)
  }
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
      const members = children.get(group) ?? { hosts: new Map<string, object>() }
      const address = hasAddress ? addresses.get(node) : undefined
      members.hosts.set(name, { ansible_host: address, ansible_user: user, ansible_password: password })
      children.set(group, members)
    }
  // Ansible reads YAML 1.1, in which a name such as `no` needs quotes.
  return stringify({ all: { vars: { ansible_httpapi_use_proxy: false }, children } }, { compat: 'yaml-1.1' })
}
