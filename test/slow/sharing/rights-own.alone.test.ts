/** Generated from the table of roles in the threat model: a host's own affairs change nothing of other owners. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { runHere } from '../../support/rights/command-line.ts'
import { writeOwnFiles } from '../../support/rights/commands.ts'
import { untilActorHas } from '../../support/rights/scene.ts'
import { ownColumns } from '../../support/rights/table.ts'
import { ImageStore } from '#images/store.ts'
import { writeFiles } from '../../daemon/up.ts'
import { wipe } from '../../support/joining.ts'
import { actor, admin, adminApi, api, creator, creatorApi, testEachRole } from './rights-stage.ts'
import { succeeded, until } from '../../support/world.ts'

writeOwnFiles()
await admin.violin('network', 'create', 'open', '--subnet', '10.84.4.0/24')
await admin.violin('settings', 'set', 'exit', 'true')
await admin.violin('settings', 'set', 'publicImages', 'small')
// An exit answers only if it has a way out.
const uplink = 'ip link add out up type bridge; ip route replace default dev out'
succeeded(await admin.run(['sh', '-ec', `sysctl -qw net.ipv4.ip_forward=1; ${uplink}`]))
await admin.violin('network', 'exit', 'offer', 'open')
const images = new ImageStore(join(admin.folder, 'images'))
const staging = writeFiles(await images.staging(), { 'root/etc/motd': 'welcome\n' })
await images.name('small', await images.seal(staging))

testEachRole(ownColumns)

for (const role of ['viewer', 'operator', 'owner'])
  test(`a new host with the role ${role} leaves the mesh, and the VIOLIN stays`, async () => {
    const invite = await adminApi.invite({ expiresMs: 600_000, uses: 1, role: 'member' })
    await wipe(actor)
    await actor.violin('init', '--name', 'clone')
    await actor.violin('rejoin', invite.token, '--name', role, '--yes')
    await until(
      'the new member',
      () => creatorApi.hosts({}),
      (rows) => rows.some(({ name, state }) => name === role && state === 'alive')
    )
    await runHere(creator, `share draft --with ${role} --role ${role}`)
    await untilActorHas('draft', { api, creator })
    const before = await creatorApi.topology({ name: 'draft' })
    await actor.violin('leave', '--yes')
    assert.deepEqual(await creatorApi.topology({ name: 'draft' }), before)
  })
