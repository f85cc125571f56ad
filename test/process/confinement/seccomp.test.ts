import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { closeSync, openSync, writeFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { systemCallFilter } from '#process/confinement/seccomp.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { forMachines, needs } from '../../support/abilities.ts'

const audit = { x64: 0xc000003e, arm64: 0xc00000b7, i386: 0x40000003 } as const

/** Returns whether a filter permits a call, as the kernel decides it (struct seccomp_data). */
function permits(filter: Uint8Array, architecture: number, number: number, argument = 0): boolean {
  const data = new Map([
    [0, number],
    [4, architecture],
    [16, argument]
  ])
  const view = new DataView(filter.buffer)
  let loaded = 0
  for (let at = 0; ; at += 8) {
    const code = view.getUint16(at, true)
    const value = view.getUint32(at + 4, true)
    if (code === 0x06) return value === 0x7fff0000
    if (code === 0x20) loaded = data.get(value) as number
    else at += 8 * view.getUint8(at + ((code === 0x15 ? loaded === value : loaded >= value) ? 2 : 3))
  }
}

test('the filter denies calls that concern the whole machine, on each architecture', () => {
  const calls = {
    x64: {
      denied: [246, 313, 250, 321, 298, 430, 425],
      permitted: [0, 41, 59, 101, 165, 272, 308],
      socket: 41
    },
    arm64: {
      denied: [104, 273, 219, 280, 241, 430, 425],
      permitted: [63, 198, 221, 117, 40, 97, 268],
      socket: 198
    }
  }
  for (const name of ['x64', 'arm64'] as const) {
    const filter = systemCallFilter(name) as Uint8Array
    const { denied, permitted, socket } = calls[name]
    for (const number of denied)
      assert.equal(permits(filter, audit[name], number), false, `${name} ${number}`)
    for (const number of permitted)
      assert.equal(permits(filter, audit[name], number), true, `${name} ${number}`)
    assert.equal(permits(filter, audit[name], socket, 2), true, 'AF_INET')
    assert.equal(permits(filter, audit[name], socket, 40), false, 'AF_VSOCK')
    assert.equal(permits(filter, audit.i386, 0), false, 'calls of another architecture')
  }
  assert.equal(permits(systemCallFilter('x64') as Uint8Array, audit.x64, 0x40000000), false, 'calls of x32')
  assert.equal(systemCallFilter('s390x'), null)
})

test('the filter permits mount_setattr, which bubblewrap 0.13 needs for the jail of a machine', () => {
  for (const name of ['x64', 'arm64'] as const)
    assert.ok(permits(systemCallFilter(name) as Uint8Array, audit[name], 442), name)
})

test('the kernel applies the filter to a jail', needs(...forMachines), async (context) => {
  const folder = await mkdtemp(join(tmpdir(), 'filter-'))
  context.after(() => rm(folder, { recursive: true }))
  const path = join(folder, 'filter')
  writeFileSync(path, systemCallFilter(process.arch) ?? '')
  const file = openSync(path, 'r')
  const argv = ['--ro-bind', '/', '/', '--seccomp', '3', '--', busyboxPath, 'dmesg']
  const { status, stderr } = spawnSync('bwrap', argv, { stdio: ['ignore', 'ignore', 'pipe', file] })
  closeSync(file)
  assert.equal(status, 1)
  assert.match(String(stderr), /Function not implemented/)
})
