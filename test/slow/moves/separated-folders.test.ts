/** Machines that name one shared folder have separate copies on several hosts, and every command says so. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Problem } from '#core/status/problems/problem.ts'
import { meshOf, succeeded } from '../../support/world.ts'

const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')
const warning = /the shared folder \/jobs has separate copies on p1 \(w\), p2 \(x\)/

async function outputOf(command: 'plan' | 'up', x: string): Promise<string> {
  const file = join(home.folder, 'net.yaml')
  const hosts = `{ w: { on: p1 }, x: { ${x} } }`
  writeFileSync(
    file,
    `{ name: net, driver: netns, lans: {}, defaults: { shared: { /jobs: "" } }, hosts: ${hosts} }`
  )
  const { stdout, stderr } = succeeded(await home.runViolin([command, file]))
  return stdout + stderr
}

async function problems(): Promise<Problem[]> {
  const { attention } = JSON.parse(await home.violin('status', '--json')) as { attention: Problem[] }
  return attention.filter(({ code }) => code === 'shared-folder-separated')
}

async function assertProblem(): Promise<void> {
  const [problem, ...others] = await problems()
  assert.deepEqual([problem?.name, problem?.severity, others], ['net', 'warning', []])
  assert.match(problem?.detail ?? '', warning)
}

test('`plan`, `up` and `status` warn of separate copies', async () => {
  assert.match(await outputOf('plan', 'on: p2'), warning)
  assert.match(await outputOf('up', 'on: p2'), warning)
  await assertProblem()
  await home.violin('stop', 'net/x')
  assert.deepEqual(await problems(), [])
})

test('`status` warns only while a move has separated the machines', async () => {
  await outputOf('up', '')
  await home.violin('migrate', 'net/x', '--to', 'p1')
  assert.deepEqual(await problems(), [])
  assert.doesNotMatch(await outputOf('plan', ''), /separate copies/)
  await home.violin('migrate', 'net/x', '--to', 'p2')
  await assertProblem()
  assert.match(await outputOf('plan', ''), warning)
  assert.doesNotMatch(await outputOf('up', 'on: p1'), /separate copies/)
})
