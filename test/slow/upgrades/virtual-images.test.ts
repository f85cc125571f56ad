/** Virtual machines with images that the previous release has stored, and with their changed files and memory. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { Lab } from '#test-mesh/lab.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { capabilityRecord, dockerArchive, layerOf, withCapabilities } from '../../images/saved-image.ts'
import { apply, inside, nearMs, show, succeeded, until } from '../../support/world.ts'
import { rebootUpgraded, unpackRelease } from './release.ts'

const resources = new AsyncDisposableStack()
after(() => resources.disposeAsync())
const release = resources.use(unpackRelease())
const lab = resources.use(await Lab.create(['new', 'old'].map((name) => ({ name, delayMs: nearMs }))))
const home = lab.host('new')
for (const host of lab.hosts) {
  host.program = release.program
  await giveRouterImage(host.folder)
}
await lab.foundMesh()

const layer = await layerOf([
  ['etc/passwd', 'root:x:0:0::/root:/bin/sh\nweb:x:33:34::/:/bin/sh\n', { mode: 0o644 }],
  ['opt/ping', readFileSync(busyboxPath), { pax: capabilityRecord }],
  ['srv/secret', 'secret', { uid: 33, gid: 34, mode: 0o600 }],
  ['srv/same', '', { type: 'link', linkname: 'srv/secret' }],
  ['srv/café', 'plain', { mode: 0o644 }],
  ['srv/changed', 'changed'],
  ['srv/renamed', 'renamed'],
  ['srv/deleted', 'deleted']
])
const input = await dockerArchive({ layers: [withCapabilities(layer)], config: { Cmd: ['sleep', '1000'] } })
succeeded(await home.runViolin(['image', 'import', '-', '--as', 'flat'], { input }))

const sh = (name: string, script: string): Promise<string> => inside(home, name, 'sh', '-ec', script)
const topology = (name: string, hosts: Readonly<Record<string, string>>): string => {
  const rows = Object.entries(hosts).map(([host, words]) => `  ${host}: { lan: l, ${words} }\n`)
  return `name: ${name}\nlans: { l: { subnet: 10.0.0.0/24 } }\nhosts:\n${rows.join('')}`
}
const change = (name: string): Promise<string> =>
  sh(name, 'cd /srv; chown 5:6 changed; chmod 640 changed; mv renamed moved; rm deleted; sync')
async function assertChanged(name: string): Promise<void> {
  const script = 'cd /srv; cat *; echo; stat -c "%n %u:%g %a" café changed secret'
  const files = 'plainchangedrenamedsecretsecret\ncafé 0:0 644\nchanged 5:6 640\nsecret 33:34 600'
  assert.equal(await sh(name, script), files)
  assert.match(await sh(name, `su web -c '/opt/ping -c 1 127.0.0.1'`), /1 packets received/)
}

test(`a kept disk and saved memory of release ${oldestPeer} open with their image`, async () => {
  await apply(home, topology('kept', { m: 'image: flat, on: new, driver: uml, keep: true' }))
  await apply(home, topology('saved', { m: 'image: flat, on: new, driver: qemu' }))
  for (const name of ['kept/m', 'saved/m']) await change(name)
  await home.violin('checkpoint', 'saved')
  await rebootUpgraded([home])
  for (const name of ['kept', 'saved'])
    await until(
      name,
      () => show(home, name),
      ({ state, stale }) => state === 'running' && stale.length === 0
    )
  await assertChanged('kept/m')
  await home.violin('rollback', 'saved')
  await assertChanged('saved/m')
})

test(`the changes of a container image move from release ${oldestPeer}`, async () => {
  for (const driver of ['uml', 'qemu']) {
    await apply(home, topology(driver, { m: `image: flat, driver: ${driver}` }))
    await home.violin('migrate', `${driver}/m`, '--to', 'old')
    await change(`${driver}/m`)
    await home.violin('migrate', `${driver}/m`, '--to', 'new')
    await assertChanged(`${driver}/m`)
  }
})

test(`a renamed file of a built image moves to release ${oldestPeer}`, async () => {
  await apply(home, topology('built', { m: 'image: router, driver: uml' }))
  await home.violin('migrate', 'built/m', '--to', 'new')
  assert.equal(await sh('built/m', 'stat -c "%u:%g %a" /usr/bin/vtysh /tmp'), '0:0 755\n0:0 1777')
  const text = await sh('built/m', 'mv /etc/protocols /etc/moved; cat /etc/moved')
  await home.violin('migrate', 'built/m', '--to', 'old')
  assert.equal(await sh('built/m', 'cat /etc/moved'), text)
})
