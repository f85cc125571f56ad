/** The nodes of a containerlab file as containerlab lists them for Ansible. */
import type { ForeignInventory } from '../../foreign.ts'
import type { ContainerlabFile } from './file.ts'

/** Returns the name that Docker has for a node. */
export function containerNameOf(lab: ContainerlabFile, labName: string, node: string): string {
  const { prefix = 'clab' } = lab.content
  const before = (prefix ?? '') === '' ? [] : prefix === '__lab-name' ? [labName] : [prefix, labName]
  return [...before, node].join('-')
}

export function inventoryOf(
  lab: ContainerlabFile,
  labName: string,
  nodes: readonly string[]
): ForeignInventory {
  const hosts = nodes.toSorted().map((node) => {
    const setting = (map: 'labels' | 'credentials', key: string): string | undefined =>
      lab
        .settingsOf(node)
        .map(({ value }) => (Object(value[map]) as Record<string, unknown>)[key])
        .find((value) => typeof value === 'string')
    return {
      node,
      name: containerNameOf(lab, labName, node),
      groups: [lab.kindOf(node) || 'linux', setting('labels', 'ansible-group') ?? ''].filter(Boolean),
      hasAddress: setting('labels', 'ansible-no-host-var') !== 'true',
      user: setting('credentials', 'username'),
      password: setting('credentials', 'password')
    }
  })
  return { folder: `clab-${labName}`, hosts }
}
