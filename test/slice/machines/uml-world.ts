/**
 * Starts real virtual machines in a temporary folder, with the default kernel. To test another one, set UML_KERNEL to its
 * path.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { copyFile, mkdir } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Duplex, PassThrough } from 'node:stream'
import type { Mac, ViolinId } from '#core/base/ids.ts'
import { encodeSessionFrame, SessionDecoder, sessionFrameType } from '#core/base/session.ts'
import { kernelImageName } from '#core/spec/image.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { kernelProgram } from '#images/find-kernel.ts'
import { ImageStore } from '#images/store.ts'
import { buildTiny } from '#images/tiny.ts'
import type { SliceEntity } from '#slice/contract.ts'
import type { OutputSource } from '#core/run/machine-output.ts'
import type { PortSource } from '#slice/forwarder/base/contract.ts'
import type { Machine, MachineSetup, StartMachine } from '#slice/machines/contract.ts'
import { startQemu } from '#slice/machines/qemu/qemu.ts'
import { startUml, startUmlWithoutJail } from '#slice/machines/uml/uml.ts'
import { specEntity } from '../../core/topologies.ts'

/** Time limit for the output of a guest. */
const silentMs = 20_000

export const violin: ViolinId = 'ab'.repeat(32) as ViolinId

export interface Guest extends AsyncDisposable {
  readonly machine: Machine
  readonly folder: string
  /** All reported states with their reasons. */
  readonly states: readonly (readonly [string, string])[]
  /** All reported warnings. */
  readonly warnings: readonly string[]
  /** All that the machine has printed. */
  readonly output: Readonly<Record<OutputSource, string>>
  /** Resolves with the reason once the machine is in the state. */
  until(state: string): Promise<string>
}

export interface World extends Disposable {
  readonly folder: string
  start(
    change: Partial<SpecEntity & Pick<SliceEntity, 'start'>>,
    attach?: (nic: string, mac: Mac, source: PortSource) => void,
    more?: Partial<MachineSetup>
  ): Promise<Guest>
}

const starters: Readonly<Record<'uml' | 'uml-without-jail' | 'qemu', StartMachine>> = {
  uml: startUml,
  'uml-without-jail': startUmlWithoutJail,
  qemu: startQemu
}

/** Creates a folder with the image `tiny`, in which machines can start. */
export async function makeWorld(way: keyof typeof starters = 'uml'): Promise<World> {
  const driver = way === 'qemu' ? way : 'uml'
  const folder = mkdtempSync(join(tmpdir(), 'violin-uml-'))
  const images = join(folder, 'images')
  await buildTiny(join(images, 'tiny'))
  const kernel = process.env['UML_KERNEL']
  if (kernel !== undefined) await addKernel(images, kernel)
  return {
    folder,
    start: async (change, attach, more) => {
      const entity = specEntity('h1', { driver, ...change })
      const own = more?.folder ?? join(folder, entity.name)
      await mkdir(own, { mode: 0o700 })
      return startGuest((setup) => starters[way]({ ...setup, ...more }), entity, own, images, attach)
    },
    [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true })
  }
}

async function addKernel(images: string, program: string): Promise<void> {
  const store = new ImageStore(images)
  const staging = await store.staging()
  await mkdir(join(staging, 'root'))
  await copyFile(program, join(staging, 'root', kernelProgram))
  await store.name(kernelImageName, await store.seal(staging))
}

function startGuest(
  start: StartMachine,
  entity: SpecEntity,
  folder: string,
  images: string,
  attach: (nic: string, mac: Mac, source: PortSource) => void = () => undefined
): Guest {
  const macs = new Map(
    entity.nics.map(({ name }) => [
      name,
      `02:00:00:00:00:${name.slice(-1).charCodeAt(0).toString(16)}` as Mac
    ])
  )
  const states: [string, string][] = []
  const warnings: string[] = []
  const output = { program: '', script: '', service: '' }
  const waiting = new Set<() => void>()
  const machine = start({
    violin,
    entity,
    macs,
    names: [{ name: 'other', ip: '10.0.0.9' }],
    folder,
    images,
    movedMemory: null,
    attach: (nic, source) => attach(nic, macs.get(nic) as Mac, source),
    detach: () => undefined,
    tap: () => Promise.reject(new Error('a virtual machine has no TAP')),
    events: {
      up: () => undefined,
      failed: () => undefined,
      program: () => undefined,
      output: (source, bytes) => void (output[source] += Buffer.from(bytes).toString()),
      diskFull: () => undefined,
      scriptFailed: (reason) => {
        states.push(['failed', reason])
        for (const check of [...waiting]) check()
      },
      killed: (programs, limitMiB) => void warnings.push(`killed ${programs} at ${limitMiB}`),
      state: (state, reason, more = []) => {
        states.push([state, reason])
        warnings.push(...more)
        for (const check of [...waiting]) check()
      }
    }
  })
  const until = (wanted: string): Promise<string> =>
    new Promise((resolve, reject) => {
      const check = (): void => {
        const last = states.at(-1)
        const found = states.find(([state]) => state === wanted)
        if (found !== undefined) resolve(found[1])
        else if (last?.[0] === 'failed') reject(new Error(last[1]))
        else return
        waiting.delete(check)
      }
      waiting.add(check)
      check()
    })
  return { machine, folder, states, warnings, output, until, [Symbol.asyncDispose]: () => machine.stop() }
}

/** The caller's side of a session. */
export interface Caller {
  readonly stream: Duplex
  /** Resolves at the end of the session with its output, and its exit status or error. */
  readonly done: Promise<Outcome>
  stdout(): string
  stdin(bytes: Uint8Array | string): Promise<void>
  end(): void
  resize(rows: number, columns: number): void
  /** Resolves when standard output matches the pattern. */
  untilOutput(pattern: RegExp): Promise<RegExpExecArray>
  leave(): void
}

export interface Outcome {
  readonly stdout: Buffer
  readonly stderr: Buffer
  readonly status: number | null
  readonly failed: string | null
}

/** Opens a session. */
export function call(
  machine: Machine,
  argv: readonly string[],
  terminal?: { readonly rows: number; readonly columns: number }
): Caller {
  const up = new PassThrough()
  const down = new PassThrough()
  const far = Duplex.from({ readable: up, writable: down } as never)
  const out: Buffer[] = []
  const err: Buffer[] = []
  let status: number | null = null
  let failed: string | null = null
  const decoder = new SessionDecoder()
  const checks = new Set<() => void>()
  const stdout = (): string => Buffer.concat(out).toString('latin1')
  const done = new Promise<Outcome>((resolve) => {
    down.on('data', (chunk: Buffer) => {
      for (const { type, payload } of decoder.push(chunk)) {
        const bytes = Buffer.from(payload)
        if (type === sessionFrameType.stdout) out.push(bytes)
        if (type === sessionFrameType.stderr) err.push(bytes)
        if (type === sessionFrameType.exit) status = bytes.readInt32BE()
        if (type === sessionFrameType.failed) failed = bytes.toString()
      }
      for (const check of [...checks]) check()
    })
    down.once('close', () => {
      for (const check of [...checks]) check()
      resolve({ stdout: Buffer.concat(out), stderr: Buffer.concat(err), status, failed })
    })
  })
  const request = { violin, entity: 'h1', argv, ...(terminal === undefined ? {} : { terminal }) }
  machine.session(request, far)
  const send = (type: number, bytes: Uint8Array): void => void up.write(encodeSessionFrame(type, bytes))
  return {
    stream: far,
    done,
    stdout,
    stdin: async (bytes) => {
      const all = Buffer.from(bytes as string)
      for (let at = 0; at < all.length; at += 65_536) {
        send(sessionFrameType.stdin, all.subarray(at, at + 65_536))
        if (up.writableNeedDrain) await new Promise<void>((resolve) => up.once('drain', resolve))
      }
    },
    end: () => send(sessionFrameType.stdinEnd, new Uint8Array(0)),
    resize: (rows, columns) =>
      send(sessionFrameType.resize, Uint8Array.of(rows >> 8, rows & 255, columns >> 8, columns & 255)),
    untilOutput: (pattern) =>
      new Promise((resolve, reject) => {
        const fail = (): void =>
          reject(new Error(`it never said ${pattern}, but: ${JSON.stringify(stdout())}`))
        const timer = setTimeout(fail, silentMs)
        const check = (): void => {
          const match = pattern.exec(stdout())
          if (match === null && !down.closed) return
          clearTimeout(timer)
          checks.delete(check)
          if (match === null) fail()
          else resolve(match)
        }
        checks.add(check)
        check()
      }),
    leave: () => far.destroy()
  }
}

/** Runs a program until it ends. */
export async function run(
  machine: Machine,
  argv: readonly string[],
  input: Uint8Array | string = ''
): Promise<Outcome> {
  const caller = call(machine, argv)
  await caller.stdin(input)
  caller.end()
  return caller.done
}

/** Returns the ids of processes with the folder in their command line, outermost first. */
export function processIdsOf(folder: string): number[] {
  const ids = readdirSync('/proc').filter((name) => /^\d+$/.test(name))
  return ids.map(Number).filter((pid) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'latin1').includes(folder)
    } catch {
      return false
    }
  })
}
