/** Owners of the previous release and of this one share VIOLINs. */
import { after, test } from 'node:test'
import { Lab } from '#test-mesh/lab.ts'
import { apply, inside, nearMs } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

const release = unpackRelease()
const lab = await Lab.create(['ada', 'old'].map((name) => ({ name, delayMs: nearMs })))
after(async () => {
  await lab[Symbol.asyncDispose]()
  release[Symbol.dispose]()
})
const ada = lab.host('ada')
const old = lab.host('old')
old.program = release.program
await lab.foundMesh()

const topology = (name: string, hosts: string): string =>
  `{ name: ${name}, driver: netns, lans: { lan1: { subnet: 10.0.0.0/24 } }, hosts: { ${hosts} } }`

test('each release accepts a role from the other, and changes the VIOLIN', async () => {
  for (const [creator, other] of [
    [ada, old],
    [old, ada]
  ] as const) {
    const name = `of-${creator.name}`
    await apply(creator, topology(name, 'a: { lan: lan1, on: old }'))
    await creator.violin('share', name, '--with', other.name, '--role', 'owner')
    await other.violin('share', name, '--accept')
    await apply(other, topology(name, 'a: { lan: lan1, on: old }, b: { lan: lan1, on: ada }'))
    await inside(creator, `${name}/b`, 'ping', '-c', '1', 'a')
  }
})
