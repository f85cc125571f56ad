/** Types the commands of docs/tutorials/unattended-joins.md, except those that install the package. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { test } from 'node:test'
import { parse } from 'yaml'
import type { HostRow } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { emptyHosts, membersOf } from '../../support/joining.ts'
import { succeeded, until } from '../../support/world.ts'

const root = resolve(import.meta.dirname, '../../..')
const page = readFileSync(join(root, 'docs/tutorials/unattended-joins.md'), 'utf8')
const blocks = (language: string): string[] =>
  Array.from(page.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, 'gms')), ([, text = '']) => text)
const [create = [], look = [], remove = []] = blocks('console').map((text) =>
  text.trim().replaceAll('office$ ', '').split('\n')
)
const [userData, workflow] = blocks('yaml').map((text) => parse(text) as unknown) as [
  { readonly runcmd: readonly string[] },
  { readonly jobs: { readonly test: { readonly steps: readonly { readonly run: string }[] } } }
]

async function type(host: LabHost, commands: readonly string[], INVITE = ''): Promise<void> {
  const env = { PATH: `${join(root, 'bin')}:${process.env['PATH'] ?? ''}`, INVITE }
  for (const command of commands.filter((one) => !one.includes('violin.deb'))) {
    const script = command.replace('sudo ', '').replace('/root/', '')
    succeeded(await host.run(['sh', '-c', script], { cwd: host.folder, env }))
  }
}

test('the commands of the tutorial join two servers and a runner, and remove them', async () => {
  await using lab = await emptyHosts(4)
  const [office, first, second, runner] = lab.hosts as [LabHost, LabHost, LabHost, LabHost]
  await office.violin('init', '--name', 'office')
  await type(office, create)
  const invite = (name: string): string => readFileSync(join(office.folder, `${name}.invite`), 'utf8')
  for (const server of [first, second, second]) {
    writeFileSync(join(server.folder, 'invite'), invite('servers'))
    await type(server, userData.runcmd)
  }
  await type(office, look)
  assert.deepEqual(membersOf(office), ['office 1', 'worker 2', 'worker-2 3'])
  await type(
    runner,
    workflow.jobs.test.steps.map(({ run }) => run),
    invite('runners')
  )
  await type(office, remove)
  await until(
    'the remaining members',
    () => Promise.resolve(membersOf(office).join()),
    (now) => now === 'office 1,worker 2'
  )
  const hosts = ((await office.json('hosts')) as HostRow[]).filter(({ state }) => state !== 'left')
  assert.deepEqual(hosts.map(({ name }) => name).toSorted(), ['office', 'worker'])
})
