/** Imports and runs one lab, and compares its machines with its files. */
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join, relative } from 'node:path'
import { addAbortSignal, Readable } from 'node:stream'
import { connectApi } from '#api/client.ts'
import type { Progress } from '#api/results.ts'
import { reasonOf } from '#core/base/errors.ts'
import { SessionDecoder, sessionFrameType } from '#core/base/session.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { until } from '../support/world.ts'
import { compare, type Difference, entityOf } from './compare.ts'
import { consequencesOf } from './consequences.ts'
import { type Machine, present } from './facts.ts'
import { addNeighbours, busybox, type Observed, probeScript, readProbe } from './probe.ts'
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
  /** The notes that follow from a missing program. */
  readonly consequences: readonly string[]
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
const syncTimeoutMs = 30_000
/** An address for documentation, which the host has on a link only for one request. */
const hostAddress = '203.0.113.77'
const logLines = 30

/** `original`: the lab.conf or *.clab.yml. `machines`: what to expect, instead of what its files say. */
export async function runLab(run: Run, original: string, machines?: readonly Machine[]): Promise<LabResult> {
  const began = performance.now()
  // Machines write to the folder of their lab.
  const work = mkdtempSync(join(tmpdir(), 'violin-labs-'))
  const root = labRootOf(original) ?? dirname(original)
  const copy = join(work, basename(root))
  const path = join(copy, relative(root, original))
  const begin = (flags: readonly string[]): Promise<void> => {
    rmSync(copy, { recursive: true, force: true })
    cpSync(root, copy, { recursive: true, verbatimSymlinks: true })
    return start(run, path, notes, flags)
  }
  const consequences: string[] = []
  const notes: string[] = []
  const differences: Difference[] = []
  const logs: Record<string, readonly string[]> = {}
  let expected: readonly Machine[] = []
  let failure: string | null = null
  let driver: LabResult['driver'] = 'netns'
  try {
    expected = machines ?? readLab(original)
    addNeighbours(expected)
    await begin(['--driver', 'netns'])
    if (run.driver === undefined && notes.some((note) => note.includes('--driver uml'))) {
      driver = 'uml'
      notes.length = 0
      await remove(run)
      await begin([])
    }
    const observations = new Map<Machine, Observed>()
    for (const machine of expected) {
      const state = await output(run, machine, probeScript(machine))
      const printed = await run.host.violin(
        'logs',
        `${run.name}/${entityOf(machine.name)}`,
        '--tail',
        '10000'
      )
      const observed = new Map(readProbe(`${state}\n@@ log\n${printed}`))
      for (const key of await workingHostLinks(run, machine)) observed.set(key, [present])
      observations.set(machine, observed)
      const log = observed.get('log') ?? []
      consequences.push(...consequencesOf(machine, log, notes))
      if (log.some((line) => line.startsWith('violin: ')))
        logs[machine.name] = log.filter((line) => !line.startsWith('violin: ')).slice(0, logLines)
    }
    await checkSharedFolders(run, dirname(path), expected, notes)
    differences.push(...compare(observations, notes))
  } catch (error: unknown) {
    failure = reasonOf(error)
  }
  await remove(run)
  rmSync(work, { recursive: true, force: true, maxRetries: 3 })
  const facts = failure === null ? expected.reduce((sum, machine) => sum + machine.facts.size, 0) : 0
  const seconds = Math.round((performance.now() - began) / 1_000)
  const found = {
    failure,
    notes: notes.map((note) => note.replaceAll(copy, root)),
    consequences,
    differences,
    logs
  }
  return { lab: original, driver, seconds, machines: expected.length, facts, ...found }
}

/** Returns the facts about links to the host on which the host answers an ARP probe. */
async function workingHostLinks(run: Run, machine: Machine): Promise<string[]> {
  const working: string[] = []
  for (const key of machine.facts.keys()) {
    const [kind, nic, end = ''] = key.split(' ')
    if (kind !== 'host') continue
    await run.host.run(['ip', 'address', 'add', hostAddress, 'dev', end])
    const answer = await output(run, machine, `${busybox} arping -D -w 3 -I ${nic} ${hostAddress}`)
    await run.host.run(['ip', 'address', 'delete', `${hostAddress}/32`, 'dev', end])
    if (answer.includes(`reply from ${hostAddress}`)) working.push(key)
  }
  return working
}

/** Returns the folder above a lab that contains its binds, as the note about such a bind advises. */
function labRootOf(path: string): string | undefined {
  const parent = /(?:\.\.\/)+(?=\S*:\/)/.exec(readFileSync(path, 'utf8'))?.[0]
  return parent === undefined ? undefined : join(dirname(path), parent)
}

/**
 * `import` notes that only `apply` keeps a shared folder in sync. Removes such a note after a file has travelled from the lab's
 * folder to every machine with the folder, and one from each of them back. Throws otherwise.
 */
async function checkSharedFolders(
  run: Run,
  lab: string,
  machines: readonly Machine[],
  notes: string[]
): Promise<void> {
  for (const note of notes.slice()) {
    const [, inside = '', source] = / (\S+) is a copy of (.+) on each host; only `violin up`/.exec(note) ?? []
    if (source === undefined) continue
    mkdirSync(join(lab, source), { recursive: true })
    writeFileSync(join(lab, source, 'probe'), '')
    const users: Machine[] = []
    for (const machine of machines)
      if ((await output(run, machine, `grep ' ${inside} ' /proc/mounts`)) !== '') users.push(machine)
    if (users.length === 0) throw new Error(`no machine has ${inside}`)
    for (const machine of users) {
      const answer = (): Promise<string> =>
        output(run, machine, `cd ${inside} && cp probe probe-${machine.name} && echo ok`)
      await until(`${inside}/probe in ${machine.name}`, answer, (text) => text !== '', syncTimeoutMs)
    }
    const haveArrived = (): Promise<boolean> =>
      Promise.resolve(users.every(({ name }) => existsSync(join(lab, source, `probe-${name}`))))
    await until(`the answers in ${source}`, haveArrived, Boolean, syncTimeoutMs)
    notes.splice(notes.indexOf(note), 1)
  }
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
    const parent = labRootOf(path)
    const root = parent === undefined ? [] : ['--lab-root', parent, '--yes']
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
      // Every lab gets the warnings about this driver.
      if (
        row.kind === 'warning' &&
        !/share the kernel of their hosts|netns machines get net\./.test(row.text)
      )
        notes.push(row.text)
    }
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Uses the API, because a start of `violin exec` for each machine would take most of the time. */
async function output({ host, name }: Run, machine: Machine, script: string): Promise<string> {
  const request = { violin: name, entity: entityOf(machine.name), argv: ['sh', '-c', script] }
  const stream = addAbortSignal(
    AbortSignal.timeout(probeTimeoutMs),
    await connectApi(host.api).session(request)
  )
  const decoder = new SessionDecoder()
  let text = ''
  for await (const chunk of stream as AsyncIterable<Uint8Array>)
    for (const { type, payload } of decoder.push(chunk)) {
      if (type === sessionFrameType.exit) return text
      if (type === sessionFrameType.stdout) text += Buffer.from(payload).toString()
    }
  throw new Error(`${machine.name} ended before it printed its state`)
}
