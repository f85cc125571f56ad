/**
 * Reads a node of the kind `generic_vm`. Its container image only wraps QEMU and a disk. The defaults are those of
 * containerlab (nodes/generic_vm) and of vrnetlab (ubuntu/docker/launch.py).
 */
import { quote } from '#core/base/shell.ts'
import { diskNameOf } from '#core/spec/image-reference.ts'
import type { ForeignCommand, ForeignNic, ForeignDisk } from '../../foreign.ts'
import type { ContainerlabFile } from './file.ts'
import type { LinkedNode } from './links.ts'

const defaults = { memoryMiB: 512, user: 'clab', password: 'clab@123' } as const

/** Returns the disk of a node; null: it names no image. `wiring`: its vNICs, and the commands for their addresses. */
export function genericVmDisk(lab: ContainerlabFile, name: string, wiring: LinkedNode): ForeignDisk | null {
  const reference = lab.first(name, 'image')?.value ?? ''
  if (reference === '') return null
  const env = lab.merged(name, 'env')
  const number = (text = ''): number | null => (/^[1-9]\d{0,5}$/.test(text) ? Number(text) : null)
  const place = lab.at(['topology', 'nodes', name])
  const login = loginCommands(env['USERNAME'] ?? defaults.user, env['PASSWORD'] ?? defaults.password)
  const commands = login.map((text): ForeignCommand => ({ text, place, role: 'setting' }))
  const ofContainer = (['exec', 'binds'] as const).filter((word) => lab.all(name, word).length > 0)
  return {
    image: diskNameOf(reference),
    source: `the qcow2 file in ${reference}`,
    memoryMiB: number(env['QEMU_MEMORY']) ?? defaults.memoryMiB,
    cpus: number(env['QEMU_SMP']) ?? 1,
    nic: 'virtio',
    controller: 'virtio',
    isUefi: false,
    hasSeed: true,
    parts: { nics: inOrder(wiring.nics), commands: [...wiring.commands, ...commands], files: [], env: {} },
    differences: [
      ...ofContainer.map(
        (word) => `runs without its \`${word}\`, which belong to the container around the machine`
      ),
      ...(login.length === 0 ? ['has no user: USERNAME or PASSWORD is not valid'] : [])
    ]
  }
}

function loginCommands(user: string, password: string): string[] {
  if (!/^[a-z_][\w-]{0,31}$/.test(user) || !/^[ -~]{1,200}$/.test(password)) return []
  return [
    `id ${user} >/dev/null 2>&1 || useradd -m -s /bin/bash ${user}`,
    `printf '%s\\n' ${quote(`${user}:${password}`)} | chpasswd`,
    `mkdir -p /etc/sudoers.d && echo '${user} ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/clab`
  ]
}

function inOrder(nics: readonly ForeignNic[]): ForeignNic[] {
  return nics.toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }))
}
