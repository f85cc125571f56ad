/**
 * Records the interfaces of the release that release.ts names. Needs root:
 * scripts/run tools/bundle.ts && scripts/run test/slow/upgrades/record-interfaces.ts
 */
import { writeFileSync } from 'node:fs'
import { Lab } from '#test-mesh/lab.ts'
import { nearMs } from '../../support/world.ts'
import { playCommands } from './command-line.ts'
import { interfacesOf, type ReleasedInterfaces, releasedPath } from './interfaces.ts'
import { unpackRelease } from './release.ts'

using release = unpackRelease()
await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
for (const host of lab.hosts) host.program = release.program
await lab.foundMesh()
const recorded: ReleasedInterfaces = {
  ...(await interfacesOf(release.folder)),
  json: await playCommands(lab.host('h1'), lab.host('h2'))
}
writeFileSync(releasedPath, `${JSON.stringify(recorded, null, 2)}\n`)
