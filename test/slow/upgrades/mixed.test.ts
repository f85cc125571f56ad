/** Hosts of the previous release and of this one form one mesh: a mesh is upgraded host by host. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { joinMesh, Lab } from '#test-mesh/lab.ts'
import { apply, inside, nearMs, refused, show, succeeded, until } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

const release = unpackRelease()
const lab = await Lab.create(['old', 'new', 'newer'].map((name) => ({ name, delayMs: nearMs })))
after(async () => {
  await lab[Symbol.asyncDispose]()
  release[Symbol.dispose]()
})
const old = lab.host('old')
const current = lab.host('new')
const newer = lab.host('newer')
old.program = release.program

const topology = (name: string): string => `
name: ${name}
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24 } }
hosts: { a: { lan: lan1, on: old, ip: 10.0.0.1 }, b: { lan: lan1, on: new, ip: 10.0.0.2 } }
`

test('a current host joins a mesh of the previous release, which admits further ones through it', async () => {
  await old.violin('init', '--name', 'old')
  await old.startDaemon()
  await joinMesh(current, await lab.invite(1))
  const { token } = (await old.json('invite')) as { token: string }
  succeeded(await newer.runViolin(['join', token, '--name', 'newer']))
  await newer.startDaemon()
  for (const host of lab.hosts)
    await until(
      'all hosts',
      () => host.json('hosts') as Promise<{ state: string }[]>,
      (rows) => rows.filter(({ state }) => state === 'alive').length === 3
    )
})

test('each release runs a network of the other, and its machines reach each other', async () => {
  for (const [owner, name] of [
    [old, 'one'],
    [current, 'two']
  ] as const) {
    // The record of a waiting entity must be valid for both releases.
    await apply(owner, topology(name).replace('on: old', 'on: old, after: b'))
    await inside(owner, `${name}/a`, 'ping', '-c', '3', '10.0.0.2')
    await inside(owner, `${name}/b`, 'ping', '-c', '3', '10.0.0.1')
    assert.equal((await show(owner, name)).state, 'running')
  }
})

test('`up` refuses a new `keep:` or `on:` whose files a host of the previous release would lose', async () => {
  for (const [from, to] of [
    ['on: old', 'on: old, keep: true'],
    ['on: old', 'on: newer'],
    ['on: new', 'on: old']
  ] as const) {
    const input = topology('two').replace(from, to)
    refused(await current.runViolin(['apply', '-'], { input }), /would lose the files of [ab].*upgrade old/s)
  }
  await current.violin('stop', 'two/a')
  await apply(current, topology('two').replace('on: old', 'on: old, keep: true'))
})
