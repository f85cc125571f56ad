/** Tests one of VIOLIN's images under QEMU, with a single boot. The group `qemu` has the tests that need more. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { after, before, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { testedEntity, testSessions } from '../../slice/machines/session-tests.ts'
import { call, type Guest, makeWorld, processIdsOf, run, type World } from '../../slice/machines/uml-world.ts'

/** Much longer than an emulated boot, so that only a hang fails. */
const patience = { timeout: 240_000 }

let world: World
let guest: Guest

before(async () => {
  world = await makeWorld('qemu')
  guest = await world.start({ ...testedEntity, memoryMiB: 160 })
  await guest.until('running')
}, patience)

after(async () => {
  await guest.machine.stop()
  world[Symbol.dispose]()
}, patience)

testSessions(() => guest.machine, patience)

test('a caller that reads only after the program has ended gets all output', patience, async () => {
  const caller = call(guest.machine, ['sh', '-c', 'seq 70000 | tee /tmp/sent; touch /tmp/ended'])
  caller.stream.cork()
  // The buffers on the way hold most of the output. The program may also block, so this is no wait for its end.
  for (let tries = 0; tries < 5 && (await run(guest.machine, ['ls', '/tmp/ended'])).status !== 0; tries++)
    await sleep(100)
  caller.stream.uncork()
  const digest = createHash('md5')
    .update((await caller.done).stdout)
    .digest('hex')
  assert.equal(
    (await run(guest.machine, ['md5sum', '/tmp/sent'])).stdout.toString(),
    `${digest}  /tmp/sent\n`
  )
})

test('QEMU has no network, no capabilities, and no files of the host but its own', patience, () => {
  const command = (pid: number): string => readFileSync(`/proc/${pid}/comm`, 'utf8')
  const children = processIdsOf(guest.folder).flatMap((pid) =>
    readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ').map(Number)
  )
  const pid = children.find((one) => command(one).startsWith('qemu'))
  assert.notEqual(readlinkSync(`/proc/${pid}/ns/net`), readlinkSync('/proc/self/ns/net'))
  assert.match(readFileSync(`/proc/${pid}/status`, 'utf8'), /^CapEff:\t0+$[^]*^Seccomp:\t2$/m)
  const list = (path: string): string => readdirSync(`/proc/${pid}/root/${path}`).toSorted().join(' ')
  assert.equal(list('.'), 'dev initrd kernel lib lib64 s tmp usr')
  assert.equal(list('usr/bin'), 'qemu-system-x86_64')
  assert.equal(list('dev'), 'null urandom')
  const writable = readFileSync(`/proc/${pid}/mounts`, 'utf8').matchAll(/^\S+ (\S+) \S+ rw/gm)
  assert.deepEqual(Array.from(writable, ([, path = '']) => path).toSorted(), [
    '/dev/null',
    '/dev/urandom',
    '/tmp'
  ])
})

test('refuses too little memory, and the words of disk images', patience, async () => {
  await using small = await world.start({ name: 'small', memoryMiB: 64 })
  assert.match(await small.until('failed'), /64 MiB of memory are not enough; set `memory: 160M`/)
  await using uefi = await world.start({ name: 'uefi', memoryMiB: 192, firmware: 'uefi' })
  assert.match(await uefi.until('failed'), /tiny is not a disk image; omit `firmware:`/)
})

test('a machine that is stopped during its boot leaves no process', patience, async () => {
  const stopping = await world.start({ name: 'stopping', memoryMiB: 192 })
  while (processIdsOf(stopping.folder).length === 0) await sleep(20)
  await stopping.machine.stop()
  assert.deepEqual(processIdsOf(stopping.folder), [])
  assert.deepEqual(stopping.states, [['booting', '']])
})

test('a kernel panic fails the entity with its message, and ends its sessions', patience, async () => {
  const panic = call(guest.machine, ['sh', '-c', 'echo c >/proc/sysrq-trigger'])
  assert.match(await guest.until('failed'), /Kernel panic - not syncing: sysrq triggered crash/)
  assert.match((await panic.done).failed ?? '', /not-running-here/)
})
