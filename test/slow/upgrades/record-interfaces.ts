/**
 * Records the interfaces of a release, after its commit was added to release.ts. Needs root:
 * scripts/run tools/bundle.ts && scripts/run test/slow/upgrades/record-interfaces.ts 0.5.0
 */
import { writeFileSync } from 'node:fs'
import { Lab } from '#test-mesh/lab.ts'
import { nearMs } from '../../support/world.ts'
import { playCommands } from './command-line.ts'
import { interfacesOf, type ReleasedInterfaces, releasedPath } from './interfaces.ts'
import { unpackRelease, versions } from './release.ts'

const version = versions.find((one) => one === process.argv[2])
if (version === undefined) throw new Error(`name one of the releases ${versions.join(', ')}`)
using release = unpackRelease(version)
await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
for (const host of lab.hosts) host.program = release.program
await lab.foundMesh()
const recorded: ReleasedInterfaces = {
  ...(await interfacesOf(release.folder)),
  json: await playCommands(lab.host('h1'), lab.host('h2'))
}
writeFileSync(releasedPath(version), `${JSON.stringify(recorded, null, 2)}\n`)
