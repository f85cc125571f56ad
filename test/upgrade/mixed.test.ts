/** Hosts of release 0.1.0 and of this one form one mesh: a mesh is upgraded host by host. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { joinMesh, Lab } from '#lab/lab.ts'
import { apply, inside, nearMs, refused, remove, show, succeeded, until } from '../e2e/world.ts'
import { unpackRelease } from './release.ts'

const release = unpackRelease('0.1.0')
const lab = await Lab.create(['old', 'new', 'newer'].map((name) => ({ name, delayMs: nearMs })))
after(async () => {
  await lab[Symbol.asyncDispose]()
  release[Symbol.dispose]()
})
const [old, current, newer] = [lab.host('old'), lab.host('new'), lab.host('newer')]
old.program = release.program

const topology = (name: string, more = ''): string => `
name: ${name}
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24${more} } }
hosts: { a: { lan: lan1, on: old, ip: 10.0.0.1 }, b: { lan: lan1, on: new, ip: 10.0.0.2 } }
`

test('a current host joins a mesh of release 0.1.0, which admits further ones through it', async () => {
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
    // The record of a waiting entity must be valid for the older host.
    await apply(
      owner,
      owner === old ? topology(name) : topology(name).replace('on: old', 'on: old, after: b')
    )
    await inside(owner, `${name}/a`, 'ping', '-c', '3', '10.0.0.2')
    await inside(owner, `${name}/b`, 'ping', '-c', '3', '10.0.0.1')
    assert.equal((await show(owner, name)).state, 'running')
  }
})

test('an older host runs no part of a network with words that it does not know', async () => {
  const file = topology('three', ', mtu: 1400').replace('on: old, ', '')
  const { stderr } = succeeded(await current.runViolin(['apply', '-'], { input: file }))
  assert.match(
    stderr,
    /old runs no part of three: it has an older release, which does not know `mtu:` of lan1/
  )
  await inside(current, 'three/a', 'ping', '-c', '1', '10.0.0.2')
  await remove(current, 'three')
})

test('a topology word or size that an older host does not know is refused with its name', async () => {
  const outcome = await current.runViolin(['apply', '-'], { input: topology('two', ', mtu: 9000') })
  refused(outcome, /^violin: old would not understand `mtu:` of lan1; upgrade violin there/)
  const large = topology('two')
    .replace('10.0.0.0/24', '10.0.0.0/20')
    .replace('hosts: {', 'hosts: { c: { lan: lan1, on: new, count: 400 },')
  refused(
    await current.runViolin(['apply', '-'], { input: large }),
    /^violin: old would not understand a record of this size; upgrade violin there, or split the VIOLIN/
  )
  await inside(current, 'two/a', 'ping', '-c', '1', '10.0.0.2')
})
