/** Imports and runs one lab, and compares its machines with its files. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { addAbortSignal, Readable } from 'node:stream'
import { connectApi } from '#api/client.ts'
import type { Progress } from '#api/results.ts'
import { reasonOf } from '#core/base/errors.ts'
import { SessionDecoder, sessionFrameType } from '#core/base/session.ts'
import type { LabHost } from '#lab/host.ts'
import { compare, type Difference, entityOf } from './compare.ts'
import type { Machine } from './facts.ts'
import { addNeighbours, type Observed, probeScript, readProbe } from './probe.ts'
import { readLab } from './read.ts'

export interface LabResult {
  readonly lab: string
  /** `uml`, the default: a note or warning of the faster `netns` advised it. */
  readonly driver: 'netns' | 'uml'
  readonly seconds: number
  readonly machines: number
  /** Number of compared facts. */
  readonly facts: number
  /** Why the lab did not run; null: it ran. */
  readonly failure: string | null
  readonly notes: readonly string[]
  readonly differences: readonly Difference[]
  /** The output of the scripts of machines with warnings. */
  readonly logs: Readonly<Record<string, readonly string[]>>
}

interface Run {
  readonly host: LabHost
  /** Name of the VIOLIN. */
  readonly name: string
  readonly timeoutMs: number
  /** The lab runs in namespaces, even if a note advises virtual machines. */
  readonly driver?: 'netns'
}

const deleteTimeoutMs = 60_000
const probeTimeoutMs = 20_000
const logLines = 30

/** `path`: the lab.conf or *.clab.yml. `machines`: what to expect, instead of what its files say. */
export async function runLab(run: Run, path: string, machines?: readonly Machine[]): Promise<LabResult> {
  const began = performance.now()
  const notes: string[] = []
  const differences: Difference[] = []
  const logs: Record<string, readonly string[]> = {}
  let [expected, failure]: [readonly Machine[], string | null] = [[], null]
  let driver: LabResult['driver'] = 'netns'
  try {
    expected = machines ?? readLab(path)
    addNeighbours(expected)
    await start(run, path, notes, ['--driver', 'netns'])
    if (run.driver === undefined && notes.some((note) => note.includes('--driver uml'))) {
      driver = 'uml'
      notes.length = 0
      await remove(run)
      await start(run, path, notes, [])
    }
    const observations = new Map<Machine, Observed>()
    for (const machine of expected) {
      const observed = readProbe(await probe(run, machine))
      observations.set(machine, observed)
      const log = observed.get('log') ?? []
      if (log.some((line) => line.startsWith('violin: ')))
        logs[machine.name] = log.filter((line) => !line.startsWith('violin: ')).slice(0, logLines)
    }
    differences.push(...compare(observations, notes))
  } catch (error: unknown) {
    failure = reasonOf(error)
  }
  await remove(run)
  const facts = failure === null ? expected.reduce((sum, machine) => sum + machine.facts.size, 0) : 0
  const seconds = Math.round((performance.now() - began) / 1_000)
  return { lab: path, driver, seconds, machines: expected.length, facts, failure, notes, differences, logs }
}

async function remove({ host, name }: Run): Promise<void> {
  const service = connectApi(host.api)
  if ((await service.list({})).some((row) => row.name === name))
    await Readable.from(service.delete({ name, timeoutMs: deleteTimeoutMs })).toArray()
}

/** Imports and applies a lab, and adds its notes and warnings to `notes`. Throws if either fails. */
async function start(
  { host, name, timeoutMs }: Run,
  path: string,
  notes: string[],
  flags: readonly string[]
): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'violin-labs-'))
  const file = join(folder, 'lab.violin.yaml')
  const violin = async (...args: string[]): Promise<string> => {
    const { status, stdout, stderr } = await host.runViolin([...args, '--pull', 'never', '--json'], {
      timeoutMs
    })
    if (status === 137) throw new Error(`${args[0]} did not end in ${timeoutMs / 1_000} s`)
    if (status !== 0) throw new Error(`${args[0]}: ${stderr.trim().split('\n').at(-1)}`)
    return stdout
  }
  try {
    // As the note about such a bind advises.
    const parent = /(?:\.\.\/)+(?=\S*:\/)/.exec(readFileSync(path, 'utf8'))?.[0]
    const root = parent === undefined ? [] : ['--lab-root', join(dirname(path), parent)]
    const imported = JSON.parse(await violin('import', path, '-o', file, ...flags, ...root)) as {
      notes: { file: string; line: number; text: string }[]
    }
    notes.push(...imported.notes.map((note) => `${note.file}:${note.line}: ${note.text}`))
    for (const line of (
      await violin('apply', path, '--name', name, '--timeout', `${timeoutMs / 1_000}s`, ...flags, ...root)
    )
      .trim()
      .split('\n')) {
      const row = JSON.parse(line) as Progress
      // Every lab gets the warning about this driver.
      if (row.kind === 'warning' && !row.text.includes('share the kernel of their hosts'))
        notes.push(row.text)
    }
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Uses the API, because a start of `violin exec` for each machine would take most of the time. */
async function probe({ host, name }: Run, machine: Machine): Promise<string> {
  const request = { violin: name, entity: entityOf(machine.name), argv: ['sh', '-c', probeScript(machine)] }
  const stream = addAbortSignal(
    AbortSignal.timeout(probeTimeoutMs),
    await connectApi(host.api).session(request)
  )
  const decoder = new SessionDecoder()
  let output = ''
  for await (const chunk of stream as AsyncIterable<Uint8Array>)
    for (const { type, payload } of decoder.push(chunk)) {
      if (type === sessionFrameType.exit) return output
      if (type === sessionFrameType.stdout) output += Buffer.from(payload).toString()
    }
  throw new Error(`${machine.name} ended before it printed its state`)
}
