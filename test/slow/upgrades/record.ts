/**
 * Records the messages of hosts of release 0.1.0, with which this release must be compatible:
 * scripts/run test/slow/upgrades/record.ts
 */
import { execFileSync } from 'node:child_process'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { HostId, HostKey, ViolinId } from '#core/base/ids.ts'
import { datagramHeaderBytes, datagramType } from '#frame/trunk/datagram.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import type { KeyShare } from '#slice/status.ts'
import type { TrunkSessionParams } from '#slice/forwarder/base/contract.ts'
import type { TrunkSession } from '#slice/forwarder/crypto/trunk-session.ts'
import type { encodeLine } from '#slice/json-lines.ts'
import type { createKeyShare, deriveTrunkSession } from '#slice/trunks/keys.ts'
import type { allocate } from '#syscalls/libc.ts'
import { apply, nearMs } from '../../support/world.ts'
import { playCommands, shapeOf } from './command-line.ts'
import { messageFormats, type ReleasedMessages } from './messages.ts'
import { addImage, unpackRelease } from './release.ts'

/** Messages of one kind that are recorded, the longest of different form. */
const samplesPerKind = 3
const maxSampleBytes = 6_000

/** Places in the released source that all messages pass, and what records them there. */
const taps: readonly (readonly [path: string, code: string, tapped: string])[] = [
  [
    'src/mesh/mesh.ts',
    'return this.#requests.ask(this.#connectionTo(peer), this.#protocol(protocol), body, signal)',
    "const answer = await this.#requests.ask(this.#connectionTo(peer), this.#protocol(protocol), body, signal); tap('question', protocol, body); tap('answer', protocol, answer); return answer"
  ],
  [
    'src/mesh/mesh.ts',
    'return this.#gossip.publish(topic, bytes)',
    "tap('gossip', String(bytes[2]), bytes); return this.#gossip.publish(topic, bytes)"
  ],
  [
    'src/api/client.ts',
    'const body = encodeRequest(request)',
    "const body = encodeRequest(request); tap('api', method, Buffer.from(body))"
  ],
  [
    'src/slice/lines.ts',
    'export function decodeLine(line: string): unknown {',
    "export function decodeLine(line: string): unknown { const { event } = JSON.parse(line); tap('slice', event?.kind ?? 'result', Buffer.from(line))"
  ],
  // Without an answer of the DHT, a host asks the members for pointers.
  [
    'src/daemon/pointers.ts',
    'await this.#parts.mesh.get(key, AbortSignal.timeout(lookTimeoutMs))',
    'await Promise.reject()'
  ]
]

/** Makes the released source write each message to a file. Slices cannot write it from their jails. */
function addTaps(folder: string, log: string): void {
  const write = `appendFileSync(${JSON.stringify(log)}, JSON.stringify([kind, name, Buffer.from(bytes).toString('base64')]) + '\\n')`
  const tap = `\nimport { appendFileSync } from 'node:fs'\nfunction tap(kind: string, name: string, bytes: Uint8Array): void { try { ${write} } catch {} }\n`
  for (const [path, code, tapped] of taps) {
    const file = join(folder, path)
    const source = readFileSync(file, 'utf8')
    if (!source.includes(code)) throw new Error(`${path} of the release has no such line: ${code}`)
    writeFileSync(
      file,
      source.replace(code, () => tapped)
    )
    if (!source.includes('function tap(')) appendFileSync(file, tap)
  }
}

/** Returns the messages in the log by kind and name, without those that look alike. */
function chosen(log: string): ReleasedMessages['sent'] {
  const kinds = new Map<string, Map<string, string>>()
  for (const line of readFileSync(log, 'utf8').trimEnd().split('\n')) {
    const [kind, name, text] = JSON.parse(line) as [string, string, string]
    const bytes = Buffer.from(text, 'base64')
    if (bytes.length > maxSampleBytes) continue
    const samples = kinds.get(`${kind} ${name}`) ?? new Map<string, string>()
    kinds.set(`${kind} ${name}`, samples)
    samples.set(formOf(bytes), text)
  }
  return Object.fromEntries(
    [...kinds]
      .toSorted(([a], [b]) => (a < b ? -1 : 1))
      .map(([kind, samples]) => {
        const longest = [...samples.values()].toSorted((a, b) => b.length - a.length)
        return [kind, longest.slice(0, samplesPerKind)]
      })
  )
}

function formOf(bytes: Buffer): string {
  try {
    return JSON.stringify(shapeOf(JSON.parse(bytes.toString())))
  } catch {
    return String(Math.round(Math.log2(bytes.length + 1)))
  }
}

type Module = (path: string) => Promise<never>

/** Seals datagrams of all types with the release's own code. */
async function sealDatagrams(load: Module): Promise<ReleasedMessages['trunk']> {
  const derive = (await load('slice/forwarder/derive.ts')) as {
    makeTrunkHalf: typeof createKeyShare
    deriveTrunkSession: typeof deriveTrunkSession
  }
  const { Session } = (await load('slice/forwarder/session.ts')) as { Session: typeof TrunkSession }
  const { encodeLine: lineOf } = (await load('slice/lines.ts')) as { encodeLine: typeof encodeLine }
  const memory = ((await load('syscalls/libc.ts')) as { allocate: typeof allocate }).allocate(1 << 16)
  const halves = [derive.makeTrunkHalf([]), derive.makeTrunkHalf([])] as const
  const [sender, receiver] = ([0, 1] as const).map((side) =>
    derive.deriveTrunkSession({
      violin: 'aa'.repeat(32) as ViolinId,
      self: (side === 0 ? 'alice' : 'bob') as HostId,
      peer: (side === 0 ? 'bob' : 'alice') as HostId,
      peerKey: '0011223344556677' as HostKey,
      own: halves[side],
      peerHalf: halves[1 - side]?.half as KeyShare,
      authForMs: 1e9
    })
  ) as [TrunkSessionParams, TrunkSessionParams]
  const session = new Session(memory, sender, 0)
  const place = 1024
  const datagrams = Object.values(datagramType).map((type, at) => {
    memory.bytes.fill(at, place + datagramHeaderBytes, place + datagramHeaderBytes + 100)
    return Buffer.from(memory.bytes.slice(place, place + session.seal(type, place, 100))).toString('base64')
  })
  return { session: lineOf(receiver), datagrams }
}

const topology = (name: string, more: string): string =>
  `name: ${name}\ndriver: netns\nlans: { lan1: { subnet: 10.0.0.0/24 } }\nhosts: { a: { lan: lan1, on: h1 }${more} }\n`

/** Runs commands for which hosts exchange messages that `playCommands` does not cause. */
async function playRareRequests(h1: LabHost, h2: LabHost): Promise<void> {
  await h2.violin('image', 'pull', 'small')
  await apply(h1, topology('one', ''))
  await h2.violin('show', 'one@h1')
  await h1.violin('delete', 'one', '--yes')
  await apply(h1, topology('both', ', b: { lan: lan1, on: h2 }'))
  for (const host of ['h2', 'h1']) await h1.violin('migrate', 'both/lan1', '--to', host)
  await h1.violin('offer', 'both/lan1', '--to', 'h2')
  await h2.violin('attach', 'both/lan1', '--vhost', 'guest', '--driver', 'netns')
  await h2.violin('detach', 'both/guest')
  await h1.violin('delete', 'both', '--yes')
}

using release = unpackRelease('0.1.0')
const log = join(release.folder, 'messages.log')
addTaps(release.folder, log)
execFileSync(process.execPath, ['tools/bundle.ts'], { cwd: release.folder })
await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
for (const host of lab.hosts) host.program = release.program
await lab.foundMesh()
const load: Module = (path) => import(join(release.folder, 'src', path)) as Promise<never>
await addImage(release, lab.host('h1').folder)
await playRareRequests(lab.host('h1'), lab.host('h2'))
await playCommands(lab.host('h1'), lab.host('h2'))
const formats = await messageFormats(release.folder)
const identity = readFileSync(join(lab.host('h1').folder, 'identity/host.json'), 'utf8')
const recorded: ReleasedMessages = {
  mesh: (JSON.parse(identity) as { mesh: string }).mesh,
  at: Date.now(),
  formats: Object.fromEntries(
    formats.map(({ name, samples, decode }) => [
      name,
      samples.map((bytes) => ({
        bytes: Buffer.from(bytes).toString('base64'),
        isRead: decode(bytes) === true
      }))
    ])
  ),
  sent: chosen(log),
  trunk: await sealDatagrams(load)
}
writeFileSync(join(import.meta.dirname, 'released-messages.json'), `${JSON.stringify(recorded, null, 2)}\n`)
