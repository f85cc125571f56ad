/** A member whose disk is full stays reachable after a restart, so that somebody can log in to make room. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { appendFileSync, mkdirSync, readdirSync, rmSync, statfsSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Lab } from '#test-mesh/lab.ts'
import { jails, nearMs, refused, until } from '../../support/world.ts'

const lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
const h1 = lab.host('h1')
const h2 = lab.host('h2')
for (const { folder } of lab.hosts) mkdirSync(folder, { recursive: true, mode: 0o700 })
execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=400m,nr_inodes=10000', 'tmpfs', h2.folder])
// The lab finds the jails of a host by the path of its folder within the file system.
const inner = join(h2.folder, h2.folder)
mkdirSync(inner, { recursive: true, mode: 0o700 })
execFileSync('mount', ['--bind', inner, h2.folder])
after(async () => {
  execFileSync('mount', ['-o', 'remount,bind,rw', h2.folder])
  await h2.wipe()
  execFileSync('umount', ['--lazy', h2.folder, h2.folder])
  await lab[Symbol.asyncDispose]()
})
for (const host of lab.hosts) host.presetSettings({ hostsFile: join(host.folder, 'hosts') })
const created = await h1.violin('network', 'create', 'home', '--name', 'h1', '--subnet', '10.84.9.0/24')
const [, token = ''] = /^violin network join (\S+)$/m.exec(created) ?? []
await h2.violin('network', 'join', token, '--name', 'h2', '--via', h1.address, '--ip', '10.84.9.7')
const junk = join(h2.folder, 'junk')
mkdirSync(junk)
let junkFiles = 0

function untilFull(write: () => void): void {
  assert.throws(() => {
    for (;;) write()
  }, /ENOSPC/)
}

const fillBlocks = () => untilFull(() => appendFileSync(join(junk, 'log'), Buffer.alloc(2 ** 20)))
const fillInodes = () => untilFull(() => writeFileSync(join(junk, String(junkFiles++)), ''))

const reserve = join(h2.folder, 'reserve')
const reservedMiB = () => statSync(join(reserve, 'blocks')).size / 2 ** 20
const untilReturned = () =>
  until(
    'the return of the borrowed space',
    async () => statfsSync(junk).bavail === 0 || reservedMiB() === 48,
    Boolean
  )

async function assertStartsWith(warning: RegExp): Promise<void> {
  await h2.violin('daemon', '--detach')
  await until(
    'an answer of h2',
    () => h1.run(['ping', '-c', '1', '-W', '1', '10.84.9.7']),
    ({ status }) => status === 0
  )
  const { daemon, attention } = JSON.parse((await h2.runViolin(['status', '--json'])).stdout)
  assert.notEqual(daemon, null)
  assert.match(JSON.stringify(attention), warning)
}

test('a daemon that restarts without a free block keeps its network, and warns', async () => {
  await h2.stopDaemon()
  fillBlocks()
  assert.match(await h2.violin('join', token), /has already joined/)
  await assertStartsWith(/\d+ MiB free for/)
})

test('the host then boots without a free block or inode, and joins its network', async () => {
  assert.notEqual(jails(h2).length, 0)
  await untilReturned()
  await h2.killAll()
  rmSync(join(h2.folder, 'daemon.log'))
  fillBlocks()
  fillInodes()
  await assertStartsWith(/\d+ inodes free for/)
})

test('every further start works, although another program refills the disk each time', async (context) => {
  for (const end of ['stopDaemon', 'killAll', 'killAll', 'stopDaemon', 'stopDaemon', 'killAll'] as const) {
    if (end === 'killAll') await untilReturned()
    await h2[end]()
    context.diagnostic(`${reservedMiB().toFixed(3)} MiB and ${readdirSync(reserve).length} inodes`)
    fillBlocks()
    fillInodes()
    await assertStartsWith(/\d+ inodes free for/)
  }
  await untilReturned()
  assert.ok(reservedMiB() > 47, `${reservedMiB()} MiB`)
  assert.match((await h2.runViolin(['status'])).stdout, /inodes free for/)
})

test('a second daemon that is refused leaves the reserve as it was', async () => {
  const before = reservedMiB()
  refused(await h2.runViolin(['daemon']), /daemon/)
  assert.ok(reservedMiB() > before - 0.1, `${reservedMiB()} MiB`)
})

test('the reserve returns when the disk has room', async () => {
  await h2.stopDaemon()
  rmSync(junk, { recursive: true })
  await h2.startDaemon()
  await until('the reserve', async () => reservedMiB() === 48, Boolean)
})

test('a read-only folder is named with a remedy', async () => {
  await h2.killAll()
  execFileSync('mount', ['-o', 'remount,bind,ro', h2.folder])
  for (const flags of [[], ['--detach']])
    refused(await h2.runViolin(['daemon', ...flags]), /h2, whose file system is read-only; .*remount,rw/)
  assert.match((await h2.runViolin(['status'])).stdout, /read-only/)
})
