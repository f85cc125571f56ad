/** Rolls two QEMU routers on two hosts back to the middle of a TCP transfer and of their OSPF adjacency. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { globSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { copyTreePath } from '#process/copy/program.ts'
import { savedNames } from '#slice/machines/qemu/saving/saved-folder.ts'
import { killSlices, meshOf, refused, remove, succeeded, until } from '../../support/world.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { debianDisk } from './debian-disk.ts'

/** An emulated boot of Debian takes two minutes on an idle computer. */
const timeoutMs = 1_800_000
const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')
const other = lab.host('p2')
for (const host of lab.hosts) await giveRouterImage(host.folder)

/** The usual timers of OSPF. With BFD, emulated routers on a busy computer lose each other without any checkpoint. */
const timers = `vtysh -c configure -c "interface eth0" -c "no ip ospf bfd" -c "ip ospf dead-interval 40"`
/** The delay keeps data on the way at every instant. */
const topology = (receiver: string): string => `
name: net
lans: { a: { subnet: 10.0.1.0/24, link: { delay: 25ms } }, b: { subnet: 10.0.2.0/24 } }
routers:
  sender: { nics: [{ lan: a, ip: 10.0.1.1 }], routing: ospf, driver: qemu, on: p1, run: '${timers}' }
  receiver:
    { nics: [{ lan: a, ip: 10.0.1.2 }, b], routing: ospf, driver: qemu, on: p2, run: '${timers}', ${receiver} }
`
/** Sends the numbers from 1 on until it is told to end, and notes the last one. */
const send = `n=0; until [ -e /root/end ]; do seq $((n + 1)) $((n += 500)); sleep 0.2; done; echo $n >/root/last`

async function violin(argv: readonly string[], input = ''): Promise<string> {
  const { stdout, stderr } = succeeded(await home.runViolin(argv, { input, timeoutMs }))
  return argv[0] === 'exec' ? stdout.trim() : stderr
}

const patiently = (argv: readonly string[], input = ''): Promise<string> =>
  violin([...argv, '--timeout', `${timeoutMs / 1_000}s`], input)
const sh = (name: string, script: string, ...words: readonly string[]): Promise<string> =>
  violin(['exec', `net/${name}`, '--', 'sh', '-c', `PATH=$PATH:/usr/lib/violin/bin; ${script}`, ...words])
const detached = (script: string): string => `setsid sh -c '${script}' "$0" </dev/null >/dev/null 2>&1 &`
const eventually = (name: string, condition: string): Promise<string> =>
  sh(name, `for _ in $(seq 600); do ${condition} && exit; sleep 0.5; done; exit 1`)
const receivedBytes = async (): Promise<number> => Number(await sh('receiver', 'wc -c </root/data'))

/** Asserts that the adjacency of each router is full, and older than its note of the uptime before the checkpoint. */
async function assertSameAdjacency(): Promise<void> {
  for (const name of ['sender', 'receiver']) {
    const text = await sh(name, 'vtysh -c "show ip ospf neighbor detail json"; cat /proc/uptime /root/uptime')
    const [now = NaN, noted = NaN] = text.split('\n').slice(-2).map(parseFloat)
    const ageMs = Number(/"lastPrgrsvChangeMsec": ?(\d+)/.exec(text)?.[1])
    assert.match(text, /"nbrState": ?"Full/)
    assert.ok(now - ageMs / 1_000 < noted, text)
  }
}

async function completeTransfer(): Promise<void> {
  await sh('sender', 'touch /root/end')
  await eventually('receiver', '[ -e /root/complete ]')
  const last = Number(await sh('sender', 'cat /root/last'))
  const numbers = Array.from({ length: last }, (_, index) => `${index + 1}\n`).join('')
  const sum = createHash('md5').update(numbers).digest('hex')
  assert.equal(await sh('receiver', 'md5sum </root/data'), `${sum}  -`)
}

const receivers = {
  'our image, e1000 and a kept disk': 'nic: e1000, keep: true',
  'a disk image of Debian': 'image: debian'
}

for (const [name, words] of Object.entries(receivers))
  describe(`a receiver with ${name}`, () => {
    let bytesBefore = 0

    /** Rolls back from the end of the transfer, and completes it again. */
    async function rollBack(): Promise<void> {
      const seconds = Math.floor(Date.now() / 1_000)
      await patiently(['rollback', 'net', '--yes'])
      assert.equal(await sh('receiver', 'ls /root/complete /root/last 2>/dev/null; cat /root/mark'), 'before')
      assert.equal(await sh('sender', 'ls /root/end /root/last 2>/dev/null; cat /root/mark'), 'before')
      const bytes = await receivedBytes()
      assert.ok(bytes >= bytesBefore)
      await until('more data', receivedBytes, (later) => later > bytes, timeoutMs)
      assert.ok(Number(await sh('receiver', 'date +%s')) >= seconds)
      await completeTransfer()
      // News passes the same adjacency.
      await sh('sender', 'ip route | grep 10.0.2.0/24')
      await sh('receiver', 'ip link set eth1 down')
      await eventually('sender', '! ip route | grep 10.0.2.0/24')
      await assertSameAdjacency()
    }

    test('a checkpoint disturbs neither the transfer nor the adjacency', async (t) => {
      if (words.includes('debian')) await home.violin('image', 'import', await debianDisk(), '--as', 'debian')
      await patiently(['apply', '-'], topology(words))
      await eventually('sender', 'ip route | grep 10.0.2.0/24')
      await sh(
        'receiver',
        `: >/root/data; ${detached('nc -l -p 9 -e sh -c "cat >/root/data" && touch /root/complete')}`
      )
      await eventually('receiver', 'ss -ltn | grep -w 9')
      await sh('sender', detached('sh -c "$0" | /usr/lib/violin/bin/nc 10.0.1.2 9'), send)
      bytesBefore = await until('the first data', receivedBytes, (bytes) => bytes > 0, timeoutMs)
      for (const one of ['sender', 'receiver'])
        await sh(one, 'echo before >/root/mark; cat /proc/uptime >/root/uptime')
      t.diagnostic(await patiently(['checkpoint', 'net', 'middle']))
      for (const one of ['sender', 'receiver']) await sh(one, 'echo after >/root/mark; sync')
      await completeTransfer()
      await assertSameAdjacency()
    })

    test('both continue after a rollback', rollBack)

    test('a checkpoint of another QEMU is refused, and the machines keep running', async () => {
      const [part = ''] = globSync(join(other.folder, 'checkpoints', '*', '*'))
      const files = ['receiver.memory', 'part.json'].map((file) => join(part, file))
      const originals = files.map((file) => readFileSync(file))
      forgeVersion(part)
      refused(
        await home.runViolin(['rollback', 'net', '--yes'], { timeoutMs }),
        /p2: the memory of receiver was saved with QEMU 0+\.0+, but this host has /
      )
      for (const [index, file] of files.entries()) writeFileSync(file, originals[index] as Buffer)
      await sh('receiver', 'ls /root/complete')
    })

    test('both continue after a second rollback', rollBack)

    test('both continue after all daemons and slices were killed', async () => {
      for (const host of lab.hosts) await host.killDaemon()
      for (const host of lab.hosts) killSlices(host)
      for (const host of lab.hosts) await host.startDaemon()
      const hosts = (): Promise<string> => home.violin('hosts')
      await until('both hosts', hosts, (text) => text.match(/\balive\b/g)?.length === 2)
      await rollBack()
    })

    after(() => remove(home, 'net'))
  })

/** Changes the version of QEMU in a host's part of a checkpoint, and all hashes with it. */
function forgeVersion(part: string): void {
  const sha256 = (text: string): string => createHash('sha256').update(text, 'latin1').digest('hex')
  const archive = join(part, 'receiver.memory')
  const list = join(part, 'part.json')
  const before = readFileSync(archive, 'latin1')
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-forged-'))
  execFileSync(copyTreePath, ['receive', folder.path], { input: readFileSync(archive) })
  const manifest = join(folder.path, savedNames.machine)
  const [line = ''] = readFileSync(manifest, 'latin1').split('\n')
  const forged = line.replace(/(?<="version":")[\d.]+/, (version) => version.replaceAll(/\d/g, '0'))
  writeFileSync(manifest, `${forged}\n${sha256(forged)}\n`, 'latin1')
  const after = execFileSync(copyTreePath, ['send', folder.path], {
    input: 'l',
    maxBuffer: Infinity
  }).toString('latin1')
  writeFileSync(archive, after, 'latin1')
  writeFileSync(
    list,
    readFileSync(list, 'utf8')
      .replace(sha256(before), sha256(after))
      .replace(`:${before.length},`, `:${after.length},`)
  )
}
