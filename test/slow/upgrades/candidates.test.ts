/** A host of the previous release takes part in the elections of a large vLAN. */
import { after, test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { apply, exec, nearMs, until } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

const names = Array.from({ length: 9 }, (_, index) => `h${index + 1}`)
const release = unpackRelease()
const lab = await Lab.create(names.map((name) => ({ name, delayMs: nearMs })))
after(async () => {
  await lab[Symbol.asyncDispose]()
  release[Symbol.dispose]()
})
const [h1, h2, h3, previous, h5] = lab.hosts as [LabHost, LabHost, LabHost, LabHost, LabHost]
previous.program = release.program
await lab.foundMesh()
await apply(
  h1,
  `
name: net
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24, vswitch: [${names.join()}] } }
hosts:
${names.map((name, index) => `  m${name}: { lan: lan1, on: ${name}, ip: 10.0.0.${index + 1} }`).join('\n')}
`
)

/** Waits until the machine of a host reaches the last one. Its ARP request needs a vSwitch. */
const reachesLast = (host: LabHost): Promise<unknown> =>
  until(
    `an answer on ${host.name}`,
    () => exec(host, `net/m${host.name}`, 'sh', '-c', 'ip neigh flush all; ping -c 1 -W 1 10.0.0.9'),
    ({ status }) => status === 0
  )

test('the host of the previous release fails over with the others while one of the first three hosts lives', async () => {
  await reachesLast(previous)
  await Promise.all([h1.killAll(), h2.killAll()])
  await reachesLast(previous)
})

test('both releases keep a vSwitch without the first three', async () => {
  await h3.killAll()
  await Promise.all([reachesLast(previous), reachesLast(h5)])
})
