/** The invite to a private network, on a host of the former release. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { CreatedInvite } from '#api/results.ts'
import { cameByNetworkInvite } from '#core/admission/network-invite.ts'
import { loadIdentity } from '#daemon/local/identity.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { emptyHosts } from '../../support/joining.ts'
import { until } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

test('the former release joins with the invite to a network, and its renewed membership shows that', async () => {
  using release = unpackRelease()
  await using lab = await emptyHosts(2)
  const [today, old] = lab.hosts as [LabHost, LabHost]
  old.program = release.program
  await today.violin('network', 'create', 'home', '--name', 'today', '--subnet', '10.84.3.0/24')
  const { token } = (await today.json('invite', '--network', 'home')) as CreatedInvite
  await old.violin('network', 'join', token, '--name', 'old')
  await until(
    'an answer',
    () => old.run(['ping', '-c', '1', '-W', '2', '10.84.3.1']),
    ({ status }) => status === 0
  )
  const { chain } = await loadIdentity(old.folder)
  assert.deepEqual([chain.path.at(-1)?.kind, cameByNetworkInvite(chain)], ['renewed', true])
})

test('this release joins a network through a member of the former release', async () => {
  using release = unpackRelease()
  await using lab = await emptyHosts(2)
  const [today, old] = lab.hosts as [LabHost, LabHost]
  old.program = release.program
  await old.violin('network', 'create', 'home', '--name', 'old', '--subnet', '10.84.3.0/24')
  const { token } = (await old.json('invite', '--network', 'home')) as CreatedInvite
  await today.violin('network', 'join', token, '--name', 'today')
  assert.match(await old.violin('network', 'show', 'home'), /^today /m)
})
