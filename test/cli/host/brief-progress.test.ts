import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Plan, Progress } from '#api/results.ts'
import { briefProgress, maxListed } from '#cli/host/brief-progress.ts'
import { runViolin, startBench } from '../violin.ts'

test('`up` summarises the start of a large VIOLIN, and `apply` lists each entity', async () => {
  await using bench = await startBench()
  // `up` expects an identity beside the daemon.
  await runViolin(['--dir', join(bench.dir, 'new'), 'init', '--name', 'a'])
  cpSync(join(bench.dir, 'new/identity'), join(bench.dir, 'identity'), { recursive: true })
  const progressOf = async (verb: string): Promise<string> => {
    const input = `name: ${verb}\ndriver: netns\nlans: { lan1: { subnet: 10.0.0.0/24 } }\nhosts: { pc: { count: 50, lan: lan1 } }\n`
    const { status, stderr } = await bench.violin([verb, '-'], { input })
    assert.equal(status, 0, stderr)
    return stderr
  }
  const brief = await progressOf('up')
  assert.match(brief, /^✔ planned 50 machines and .* on \S+/m)
  assert.match(brief, /^! .*share the kernel/m)
  assert.doesNotMatch(brief, /pc50/)
  assert.match(await progressOf('apply'), /pc50/)
})

/** Returns the steps that remain after the plan of a large VIOLIN. */
async function stepsFrom(...steps: readonly Progress[]): Promise<string[]> {
  const kept = { kind: 'keep', what: 'entity', name: 'a', hosts: [], why: '' } as const
  const plan: Plan = { name: 'n', steps: Array.from({ length: maxListed + 1 }, () => kept) }
  async function* rows(): AsyncGenerator<Progress> {
    yield { kind: 'plan', plan }
    yield* steps
  }
  const texts: string[] = []
  for await (const row of briefProgress(rows())) if (row.kind === 'step') texts.push(row.text)
  return texts
}

test('the steps of started machines are found by their field', async () => {
  const marked = { kind: 'step', text: 'a has started', running: 'a' } as const
  const unmarked = { kind: 'step', text: 'b runs on h1' } as const
  assert.deepEqual(await stepsFrom(marked, unmarked), [unmarked.text])
})
