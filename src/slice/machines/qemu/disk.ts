/** Prepares the boot of a disk image: its overlay, seed and firmware. */
import { join } from 'node:path'
import { hasMounts } from '#core/spec/volumes.ts'
import { findUefi } from '#process/qemu.ts'
import type { MachineSetup } from '../contract.ts'
import { slots } from './command-line.ts'
import { receiveOverlay } from './overlay-layer.ts'
import { DiskGuest } from './disk-guest.ts'
import { diskNode } from './faulty-disk.ts'
import { type PreparedGuest, refuse } from './guest.ts'
import { type BaseDisk, baseMount, copiedOverlay, keptOverlay, newOverlay } from './overlay.ts'
import { savedNames } from './saving/saved-folder.ts'
import { seedInJail, seedLabel, writeSeed } from './seed.ts'

/** Throws ViolinError `boot-failed`. */
export async function prepareDisk(setup: MachineSetup, base: BaseDisk): Promise<PreparedGuest> {
  const { entity } = setup
  if ((entity.shared ?? []).length > 0) refuse('a disk image cannot have `shared:`', 'use `files:`')
  if (hasMounts(entity)) refuse('a disk image cannot have volumes or other mounts', 'use `keep: true`')
  const firmware = entity.firmware === 'uefi' ? uefiArguments() : []
  const overlay = await prepareOverlay(setup, base)
  const seed = entity.seed === 'none' ? null : await writeSeed(setup)
  const file = (filename: string): object => ({ driver: 'file', filename, locking: 'off' })
  // Every format is stated, and the names in the files are ignored.
  const backing = {
    driver: base.format,
    file: file(baseMount(base).target),
    ...(base.format === 'qcow2' ? { backing: null } : {})
  }
  const disk = { 'node-name': diskNode, driver: 'qcow2', discard: 'unmap', file: file('/overlay'), backing }
  const seedDisk = {
    'node-name': 'seed',
    driver: 'vvfat',
    dir: seedInJail,
    label: seedLabel,
    'read-only': true
  }
  const controller = entity.disk === 'ide' ? 'ide-hd' : `virtio-blk-pci,addr=${slots.disk}`
  return {
    mounts: [
      baseMount(base),
      { source: overlay, target: '/overlay', isWritable: true },
      ...(seed?.mounts ?? [])
    ],
    argv: [
      firmware,
      // Some boot loaders restart without a display.
      ['-device', `VGA,addr=${slots.display}`],
      ['-blockdev', JSON.stringify(disk), '-device', `${controller},drive=${diskNode},bootindex=0`],
      seed === null ? [] : ['-blockdev', JSON.stringify(seedDisk)],
      seed === null ? [] : ['-device', `virtio-blk-pci,drive=seed,addr=${slots.files}`]
    ].flat(),
    ...(setup.kept === undefined ? { ownOverlay: overlay } : {}),
    connect: (connections, lifecycle) => new DiskGuest({ setup, overlay, seed, connections, lifecycle })
  }
}

function prepareOverlay(setup: MachineSetup, base: BaseDisk): Promise<string> {
  const { folder, kept, saved } = setup
  if (kept !== undefined) return keptOverlay(base, folder, kept)
  if (saved !== undefined) return copiedOverlay(folder, join(saved, savedNames.overlay))
  if (setup.copy?.hasSameBase === true) return receiveOverlay(folder, setup.copy)
  return newOverlay(base, folder)
}

function uefiArguments(): string[] {
  const { code, variables } =
    findUefi() ?? refuse('this host has no UEFI firmware', 'install ovmf there, and use violin restart')
  return [
    ['-drive', `if=pflash,format=raw,readonly=on,file=${code},file.locking=off`],
    ['-drive', `if=pflash,format=raw,snapshot=on,file=${variables},file.locking=off`]
  ].flat()
}
