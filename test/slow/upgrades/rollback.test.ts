/** Hosts are upgraded from an earlier release, go back to it, and are upgraded again. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import type { HostRow, ImageRow } from '#api/results.ts'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { type LabHost, violinProgram } from '#test-mesh/host.ts'
import { joinMesh, Lab } from '#test-mesh/lab.ts'
import { apply, inside, nearMs, show, succeeded, until } from '../../support/world.ts'
import { addImage, unpackRelease } from './release.ts'

/** Every setting of release 0.1.0. */
const settings = {
  vms: 50,
  memoryMiB: 4_000,
  ownerMemoryMiB: 3_000,
  imagesMiB: 2_000,
  cpus: 2,
  allow: null,
  refuse: ['ab'.repeat(32)],
  jetways: [{ owner: 'cd'.repeat(32), bridges: ['br0'], reach: ['10.1.0.0/16'] }]
}
const topology = `
name: net
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24 } }
hosts: { a: { lan: lan1, on: h1, ip: 10.0.0.1 }, b: { lan: lan1, on: h2, ip: 10.0.0.2 } }
jetways: { out: { lan: lan1, on: h1, mode: nat } }
`

/** Returns what a host knows of its mesh, its images and the network, as both releases print it. */
async function contentOf(host: LabHost): Promise<object> {
  const hosts = (await host.json('hosts')) as HostRow[]
  const images = (await host.json('image', 'list')) as ImageRow[]
  const { id, state, entities, jetways, offers } = await show(host, 'net')
  return {
    hosts: hosts.map((row) => [row.name, row.id, row.state]),
    image: images.filter(({ names }) => names.includes('small')).map(({ hash, files }) => [hash, files]),
    net: { id, state, offers },
    entities: entities.map(({ name, host: on, state: its, nics }) => [
      name,
      on,
      its,
      nics.map((nic) => nic.ips)
    ]),
    jetways: jetways.map(({ name, ip }) => [name, ip])
  }
}

test(`hosts that are upgraded from ${oldestPeer}, go back and are upgraded again keep all data and machines`, async () => {
  using release = unpackRelease(oldestPeer)
  const today = violinProgram()
  await using lab = await Lab.create(['h1', 'h2', 'lost', 'late'].map((name) => ({ name, delayMs: nearMs })))
  const [h1, h2, lost, late] = ['h1', 'h2', 'lost', 'late'].map((name) => lab.host(name)) as [
    ...[LabHost, LabHost, LabHost, LabHost]
  ]
  for (const host of [h1, lost]) host.program = release.program
  await h1.violin('init', '--name', 'h1')
  writeFileSync(join(h1.folder, 'settings.json'), JSON.stringify(settings))
  await addImage(release, h1.folder)
  await h1.startDaemon()
  const token = await lab.invite(3)
  const joining = ['join', '-', '--name', 'h2', '--announce', h2.address]
  succeeded(await h2.runViolin(joining, { input: token }))
  await h2.startDaemon()
  await joinMesh(lost, token)
  await until(
    'all hosts',
    () => h1.json('hosts') as Promise<HostRow[]>,
    (rows) => rows.filter(({ state }) => state === 'alive').length === 3
  )
  await lost.stopDaemon()
  await h1.violin('revoke', 'lost', '--yes')
  await apply(h1, topology)
  await h1.violin('offer', 'net/lan1', '--to', 'h2')
  await h2.violin('attach', 'net/lan1', '--vhost', 'guest', '--driver', 'netns')
  await inside(h1, 'net/a', 'touch', '/tmp/mark')
  await h1.violin('wait', 'net', '--for', 'running')
  const before = await contentOf(h1)
  const first = (await show(h1, 'net')).version

  for (const programs of [
    [today, release.program],
    [release.program, today],
    [today, today]
  ] as const) {
    for (const [index, host] of [h1, h2].entries()) {
      await host.stopDaemon()
      host.program = programs[index] as string
      await host.startDaemon()
    }
    await until(
      `the same as ${JSON.stringify(before)}`,
      () => contentOf(h1),
      (now) => isDeepStrictEqual(now, before)
    )
    await inside(h1, 'net/a', 'ping', '-c', '2', '10.0.0.2')
    await inside(h1, 'net/a', 'cat', '/tmp/mark')
  }
  assert.equal((await show(h1, 'net')).version, first)
  await joinMesh(late, token)
  await h1.violin('link', 'set', 'net/a:eth0', '--delay', '1ms')
  await h1.violin('delete', 'net', '--yes')
})
