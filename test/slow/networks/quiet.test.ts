/** An idle private network becomes quiet, and is as quick as ever when it is needed. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { HostRow, NetworkShow } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { nearMs, show, succeeded, until } from '../../support/world.ts'
import { allHosts, listen, stream } from './group-lab.ts'
import { becomesSilent } from './resting-lab.ts'

const lab = await Lab.create(['h1', 'h2', 'h3'].map((name) => ({ name, delayMs: nearMs })))
after(() => lab[Symbol.asyncDispose]())
for (const { folder } of lab.hosts) {
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  writeFileSync(join(folder, 'settings.json'), JSON.stringify({ hostsFile: join(folder, 'hosts') }))
}
await lab.foundMesh()
const h1 = lab.host('h1')
const h2 = lab.host('h2')
const h3 = lab.host('h3')
await h1.violin('network', 'create', 'home')
for (const host of [h2, h3]) await host.violin('network', 'join', 'home')

async function addressOf(host: LabHost): Promise<string> {
  const { members } = (await h2.json('network', 'show', 'home')) as NetworkShow
  return members.find(({ name }) => name === host.name)?.address as string
}

test('idle members send nothing for seconds, and their first packet arrives', async () => {
  const address = await addressOf(h3)
  await becomesSilent(h2)
  succeeded(await h2.run(['ping', '-c', '1', '-W', '5', address]))
})

test('frames find a new vSwitch if the former one lost power during the silence', async () => {
  assert.equal((await show(h2, 'home')).lans[0]?.vswitch.active, 'h1')
  const address = await addressOf(h2)
  using listener = listen(h3, allHosts)
  await becomesSilent(h2)
  h1.disconnect()
  using _broadcasts = stream(h2, address, allHosts, { everyMs: 1_000 })
  await listener.gets(1)
  await until(
    'the news of the loss',
    () => h2.json('hosts') as Promise<HostRow[]>,
    (rows) => rows.some(({ name, state }) => name === 'h1' && state === 'dead')
  )
})
