/** Kills a daemon at a chosen moment of a command. */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ignoring } from '#core/base/errors.ts'
import { kill } from '#process/process-id.ts'
import { type LabHost, outcomeOf } from '#test-mesh/host.ts'

/** Returns whether the moment for a kill has come. `output`: what the command has printed so far. */
type Moment = (output: string) => boolean

export interface Kill {
  readonly host: LabHost
  readonly at: Moment
}

export function printed(text: string): Moment {
  return (output) => output.includes(text)
}

/** Returns the moment at which a host has begun to write a root or a volume. */
export function staged(host: LabHost, key: string): Moment {
  return () => globSync(join(host.folder, 'kept/*', `${key}.*.new`)).length > 0
}

/** Returns the moment at which a host notes that it has a further root or volume, even if only received. */
export function noted(host: LabHost, key: string): Moment {
  const hasFiles = (note: string): boolean =>
    /"kind":"(here|received)"/.test(ignoring(['ENOENT'], () => readFileSync(note, 'utf8')) ?? '')
  const find = (): string[] => globSync(join(host.folder, 'kept/*', `${key}.*.json`)).filter(hasFiles)
  const former = find()
  return () => find().some((note) => !former.includes(note))
}

/** Runs a `violin` command on the owner's host, and kills a daemon at its moment. Then the user gives the command up. */
export async function interrupt(
  owner: LabHost,
  command: readonly string[],
  { host, at }: Kill
): Promise<void> {
  // A later search for the processes would delay the kill.
  const daemon = host.daemonProcesses()
  const child = owner.spawn(owner.violinArgv(...command))
  const outcome = outcomeOf(child, '')
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', (data) => (output += String(data)))
  while (!at(output)) {
    assert.equal(child.exitCode, null, `the command has ended before the kill: ${output}`)
    await sleep(1)
  }
  for (const id of daemon) kill(id, 'SIGKILL')
  child.kill('SIGKILL')
  await Promise.all([outcome, host.killDaemon()])
}
