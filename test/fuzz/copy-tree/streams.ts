/** Records streams of the real sender, and mutates their fields, entries, rounds and bytes (src/process/copy/stream.h). */
import { execFileSync, spawn } from 'node:child_process'
import { constants, mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { copyTreePath, senderOf } from '#process/copy/program.ts'
import type { Random } from '../../../sim/random.ts'
import { inputFrom } from '../mutate.ts'

/** A number, a text with its length, or an entry with its type and name. */
type Field = bigint | string | Field[]
/** Each round has the root's entry, `is_last` and the hash. */
export type Rounds = Field[][]

const { S_IFDIR, S_IFREG, S_IFLNK, S_IFIFO, S_IFCHR } = constants
const folderType = BigInt(S_IFDIR)
const fileType = BigInt(S_IFREG)
const linkType = BigInt(S_IFLNK)
const hardLinkType = 1n
const hole = 0n
const newData = 1n
const frameBytes = 256 * 1024

/** The scripts that precede the rounds of each sample. */
const histories = [
  ['mkdir -p t/b/c; cd t; ln -s ../beside a; echo 1 >b/file; ln b/file c; mkfifo d; ln -s ../beside/file e'],
  [
    'mkdir -p t/b/b; cd t; ln -s ../beside a; ln -s ../beside/file c; echo 1 | tee d b/b/file; ln d e; mkfifo f',
    'cd t; rm -r a b c f; mkdir a; echo 2 | tee -a a/file b c d f',
    'cd t; rm -r a d; ln -s ../beside a; ln c d; chmod 4711 b'
  ],
  [
    'mkdir t; cd t; seq 2500 >a; truncate -s 8192 b; echo 1 >>b; echo 1 >c',
    'cd t; fallocate -p -l 4096 a; truncate -s 15000 c'
  ],
  ['seq 100 >t; truncate -s 70000 t; echo 1 >>t', 'echo 2 >>t'],
  ['mkdir t; cd t; for i in $(seq 20); do : >$(printf %0255d $i); done', 'rm t/*1']
]

/** Returns valid streams, which are the same in each run. */
export async function recordSamples(folder: string): Promise<Rounds[]> {
  const samples: Rounds[] = []
  for (const scripts of histories) {
    const cwd = mkdtempSync(join(folder, 'sample-'))
    const asRoot = ['--unshare-user', '--uid', '0', '--gid', '0', '--ro-bind', '/', '/']
    const sender = senderOf(spawn('bwrap', [...asRoot, copyTreePath, 'send', 't'], { cwd }))
    const rounds: Rounds = []
    for (const script of scripts) {
      execFileSync('sh', ['-ec', `umask 22; (${script}); find t -depth -exec touch -h -d @1000 {} +`], {
        cwd
      })
      sender.write(script === scripts.at(-1) ? 'l' : 'a')
      // Each round fits into one frame, which an empty one follows.
      let frames = Buffer.alloc(0)
      while (frames.length < 4 || frames.length < frames.readUInt32LE() + 8)
        frames = Buffer.concat([frames, (await sender.output.next()).value as Uint8Array])
      rounds.push(parseRound(frames.subarray(4)))
    }
    samples.push(rounds)
  }
  return samples
}

function parseRound(bytes: Buffer): Field[] {
  let at = 0
  const number = (): bigint => {
    const byte = BigInt(bytes.readUInt8(at++))
    return byte < 128n ? byte : byte - 128n + (number() << 7n)
  }
  const text = (): string => {
    const length = Number(number())
    at += length
    return bytes.toString('latin1', at - length, at)
  }
  const content = (): Field[] => {
    const fields: Field[] = [number(), number()]
    for (let left = Number(fields[1]); left > 0;) {
      const piece = number()
      const body = piece === newData ? text() : number()
      fields.push(piece, body)
      left -= typeof body === 'string' ? body.length : Number(body)
    }
    return fields
  }
  const entry = (hasName: boolean): Field[] => {
    const type = number()
    const fields: Field[] = hasName ? [type, text()] : [type]
    if (type === hardLinkType) return [...fields, number()]
    if (type === folderType) {
      while (bytes[at] !== 0) fields.push(entry(true))
      fields.push(number())
    } else if (type === fileType) fields.push(...content())
    else if (type === linkType) fields.push(text())
    else fields.push(number(), number())
    // The samples have no extended attributes.
    return [...fields, ...plainAttributes.map(number)]
  }
  return [entry(false), number(), number()]
}

const plainAttributes = [0n, 0n, 0n, 0o755n, 0n, 0n, 0n, 0n]

export function encodeRounds(rounds: Rounds, maxFrameBytes: number = frameBytes): Buffer {
  const number = (value: bigint): string =>
    value < 128n
      ? String.fromCharCode(Number(value))
      : String.fromCharCode(Number(value & 127n) | 128) + number(value >> 7n)
  const pieces = (field: Field): string[] => {
    if (typeof field === 'bigint') return [number(field)]
    return typeof field === 'string' ? [number(BigInt(field.length)), field] : field.flatMap(pieces)
  }
  const frames: string[] = []
  for (const round of rounds) {
    let frame = ''
    for (const piece of pieces(round)) {
      if (frame !== '' && frame.length + piece.length > maxFrameBytes) {
        frames.push(frame)
        frame = ''
      }
      frame += piece
    }
    frames.push(frame, '')
  }
  return Buffer.concat(
    frames.flatMap((frame) => [
      Buffer.from(Uint32Array.of(frame.length).buffer),
      Buffer.from(frame, 'latin1')
    ])
  )
}

const numbers = [
  ...[0, 1, 2, 3, S_IFDIR, S_IFREG, S_IFLNK, S_IFIFO, S_IFCHR].map(BigInt),
  ...[8n, 12n, 16n, 18n, 31n, 32n, 63n, 64n, 71n].flatMap((bits) => [2n ** bits - 1n, 2n ** bits])
]
const texts = [
  '',
  '.',
  '..',
  '../new',
  '../beside/file',
  'a/file',
  '/fuzz/beside',
  'run',
  'a',
  'c',
  'z',
  'a\0b',
  ...[255, 256, 4_095, 4_096, 65_536, frameBytes, frameBytes + 1].map((length) => 'x'.repeat(length))
]
const attributeNames = [
  'user.a',
  'user.overlay.origin',
  'trusted.a',
  'security.capability',
  'system.posix_acl_access'
]

function entriesOf(fields: Field[]): Field[][] {
  return fields.filter((field) => Array.isArray(field)).flatMap((entry) => [entry, ...entriesOf(entry)])
}

type Mutation = (entry: Field[], random: Random, samples: readonly Rounds[]) => unknown

const changeField: Mutation = (entry, random) => {
  const at = random.below(entry.length)
  const field = entry[at]
  if (typeof field === 'string') entry[at] = random.pick(texts)
  else if (typeof field !== 'bigint') entry.splice(at, 1)
  else if (random.chance(0.5)) entry[at] = random.pick(numbers)
  else entry[at] = BigInt.asUintN(64, field + BigInt(random.below(9) - 4))
}

const replaceBody: Mutation = (entry, random, samples) => {
  const other = structuredClone(random.pick(entriesOf(random.pick(random.pick(samples)))))
  entry.splice(0, Infinity, ...other.toSpliced(1, 1, entry[1] ?? ''))
}

const addAttribute: Mutation = (entry, random) =>
  entry.splice(-6, 0, random.pick(random.chance(0.8) ? attributeNames : texts), random.pick(texts))

/** Moves the data of a file behind a hole, so that it ends near a boundary. */
const prependHole: Mutation = (entry, random) => {
  const [type, , , size] = entry
  if (type !== fileType || typeof size !== 'bigint') return
  const end = 2n ** random.pick([16n, 31n, 32n, 63n]) - random.pick([0n, 1n, 4_096n])
  if (end > size) entry.splice(3, 1, end, hole, end - size)
}

const nest: Mutation = (entry, random) => {
  const depth = random.chance(0.005) ? 3_998 + random.below(4) : 1 + random.below(4)
  const repeated = (fields: Field[]): Field[] => Array.from({ length: depth }, () => fields).flat()
  entry.unshift(...repeated([folderType, String(entry[1]).slice(0, 8)]))
  entry.push(...repeated([0n, ...plainAttributes]))
}

const mutations = [
  changeField,
  changeField,
  changeField,
  changeField,
  replaceBody,
  addAttribute,
  prependHole,
  nest
]

export function mutatedStream(samples: readonly Rounds[], random: Random): Uint8Array {
  const rounds = structuredClone(random.pick(samples))
  // The receiver then finds another tree.
  if (random.chance(0.3)) rounds.unshift(structuredClone(random.pick(random.pick(samples))).with(1, 0n))
  const changesBytes = random.chance(0.25)
  for (let left = changesBytes ? 0 : 1 + random.below(3); left > 0; left--)
    random.pick(mutations)(random.pick(entriesOf(random.pick(rounds))), random, samples)
  const stream = encodeRounds(rounds, random.chance(0.2) ? 1 + random.below(300) : frameBytes)
  return changesBytes ? inputFrom([stream], 'bytes', frameBytes, random) : stream
}
