/** Members that neither lend nor relay leave the roles of a private network to others. */
import { test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { nearMs, show, until } from '../../support/world.ts'
import { foundHome } from './resting-lab.ts'

async function decline(host: LabHost): Promise<void> {
  await host.violin('network', 'join', 'home', '--no-lend')
  await host.violin('settings', 'set', 'relay', 'false')
}

/** Waits until a host names these as the vSwitch and its standby. */
async function hasRoles(host: LabHost, active: string, standby: string): Promise<void> {
  await until(
    `the vSwitch ${active} with the standby ${standby}`,
    async () => (await show(host, 'home')).lans[0]?.vswitch,
    (vswitch) => vswitch?.active === active && vswitch.standby === standby,
    150_000
  )
}

test('the standby and the vSwitch leave members that decline, and these still take over', async () => {
  await using lab = await Lab.create(
    ['cloud', 'nas', 'pi', 'desk'].map((name) => ({ name, delayMs: nearMs }))
  )
  const [cloud, nas, pi, desk] = lab.hosts as [LabHost, LabHost, LabHost, LabHost]
  const addressOf = await foundHome(lab)
  await hasRoles(cloud, 'cloud', 'nas')
  await decline(nas)
  await hasRoles(cloud, 'cloud', 'pi')
  await decline(cloud)
  await hasRoles(cloud, 'pi', 'desk')
  for (const host of [pi, desk]) host.disconnect()
  await until(
    'a reply',
    () => nas.run(['ping', '-c', '1', '-W', '1', addressOf(cloud)]),
    ({ status }) => status === 0
  )
  await until(
    'a last choice as the vSwitch',
    async () => (await show(nas, 'home')).lans[0]?.vswitch.active,
    (active) => active === 'cloud' || active === 'nas'
  )
})
