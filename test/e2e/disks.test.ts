/** Tests machines with disk images. The image is a boot sector, which counts its boots on the disk and echoes its console. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { apply, exec, meshOf, remove, show } from './world.ts'

const bootSector = [
  '31c0 8ec0 8ed8', // xor ax,ax; mov es,ax; mov ds,ax
  'b80102 bb0080 b90200 b600 cd13', // read the second sector to 0x8000
  'fe07 b80103 cd13', // increment its first byte, and write it
  'baf803 b023 ee 8a07 0430 ee', // print # and the count to the serial port
  'fb f4 b2fd ec a801 74f7', // halt until the port has a byte
  'b2f8 ec ee ebf1' // echo it, and repeat
].join('')

const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')
for (const name of ['counter', 'other']) {
  const disk = Buffer.alloc(2 ** 20)
  disk.write(bootSector.replaceAll(' ', ''), 'hex')
  disk.write('55aa', 510, 'hex')
  disk.write(name, 1_024)
  writeFileSync(join(home.folder, name), disk)
  await home.violin('image', 'import', join(home.folder, name), '--as', name)
}

const topology = (name: string, words: string): string => `
name: ${name}
lans: { a: { subnet: 10.0.1.0/24 } }
hosts: { vm: { lan: a, driver: qemu, seed: none, memory: 32M, ${words} } }
`

/** Types into the console of a machine when it has booted, and returns the count of its boots after the echo. */
async function bootsOf(name: string): Promise<number> {
  const command = home.violinArgv('console', `${name}/vm`).join(' ')
  const child = home.spawn(['script', '-qefc', command, '/dev/null'])
  const [word, ended] = [String(performance.now()), once(child, 'close')]
  let text = ''
  for await (const chunk of child.stdout ?? []) {
    const wasBooted = /#\d/.test(text)
    text += String(chunk)
    if (!wasBooted && /#\d/.test(text)) child.stdin?.write(word)
    // Ctrl-] leaves.
    if (text.includes(word)) child.stdin?.write('\x1d')
  }
  await ended
  assert.ok(text.includes(word), text)
  return Number(/#(\d)/.exec(text)?.[1])
}

async function move(name: string): Promise<void> {
  const [vm] = (await show(home, name)).entities
  await home.violin('migrate', `${name}/vm`, '--to', vm?.host === 'p1' ? 'p2' : 'p1')
}

test('a disk moves with its machine, and a restart discards its changes', async () => {
  await apply(home, topology('plain', 'image: counter, disk: ide, nic: e1000'))
  assert.equal(await bootsOf('plain'), 1)
  await move('plain')
  assert.equal(await bootsOf('plain'), 2)
  await home.violin('restart', 'plain/vm')
  assert.equal(await bootsOf('plain'), 1)
})

test('exec says that the guest agent is missing', async () => {
  const { status, stderr } = await exec(home, 'plain/vm', 'true')
  assert.equal(status, 125)
  assert.match(stderr, /no guest agent runs in vm; install qemu-guest-agent in its disk image/)
  await remove(home, 'plain')
})

test('a kept disk survives a move, and is never put over another image', async () => {
  await apply(home, topology('kept', 'image: counter, keep: true'))
  assert.equal(await bootsOf('kept'), 1)
  await move('kept')
  assert.equal(await bootsOf('kept'), 2)
  const input = topology('kept', 'image: other, keep: true')
  assert.notEqual((await home.runViolin(['apply', '-', '--yes'], { input })).status, 0)
  assert.match(JSON.stringify(await show(home, 'kept')), /its kept files belong to another image/)
  await apply(home, topology('kept', 'image: counter, keep: true'))
  assert.equal(await bootsOf('kept'), 3)
})
