/** A container image for the previous release to import, and changes of its files. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { writeFiles } from '../../daemon/up.ts'
import { dockerArchive, type Entry, layerOf } from '../../images/saved-image.ts'
import { inside, nearMs } from '../../support/world.ts'
import type { Release } from './release.ts'

const web = { uid: 1000, gid: 1001 }
const entries: readonly Entry[] = [
  ['etc/passwd', 'root:x:0:0::/root:/bin/sh\nweb:x:1000:1001::/:/bin/sh\n', { mode: 0o644 }],
  ['opt/deleted', 'image'],
  ['srv/old/deleted', 'image'],
  ['srv/key', 'key', { ...web, mode: 0o600 }],
  ['usr/local/bin/tool', 'tool'],
  ['usr/share/site/', '', { ...web, mode: 0o750 }],
  ['usr/share/site/page', 'page', { mode: 0o644 }]
]
export const changes = `rm -r /opt/deleted /srv/old; mkdir /srv/old; echo mine >/root/note; : >/usr/local/bin/empty
echo log >/usr/share/site/log; chown 1000 /usr/share/site/log`
const listing = `cd /; find opt srv usr/local usr/share root | sort | xargs stat -c '%n %u %a'
cat usr/local/bin/tool usr/share/site/page usr/share/site/log root/note`
const expected = `opt 0 755
root 0 700
root/note 0 644
srv 0 755
srv/key 1000 600
srv/old 0 755
usr/local 0 755
usr/local/bin 0 755
usr/local/bin/empty 0 644
usr/local/bin/tool 0 755
usr/share 0 755
usr/share/site 1000 750
usr/share/site/log 1000 644
usr/share/site/page 0 644
toolpagelog
mine`

export async function importImage(host: LabHost, ...further: Entry[]): Promise<void> {
  const path = join(host.folder, '../web.tar')
  writeFileSync(path, await dockerArchive({ layers: [await layerOf([...entries, ...further])] }))
  await host.violin('image', 'import', path)
}

export function projectOf({ plan }: Lab, hosts: string): string {
  const topology = `name: net\ndefaults: { driver: netns, image: web }\nlans: { l: {} }\nhosts: { ${hosts} }\n`
  return writeFiles(join(plan.folder, 'net'), { 'net.violin.yaml': topology })
}

/** Returns a mesh that runs a release. Its first host has the image `web`. */
export async function meshWithImage({ program }: Release, ...names: readonly string[]): Promise<Lab> {
  await using stack = new AsyncDisposableStack()
  const lab = stack.use(await Lab.create(names.map((name) => ({ name, delayMs: nearMs }))))
  for (const host of lab.hosts) host.program = program
  await lab.foundMesh()
  await importImage(lab.hosts[0] as LabHost)
  stack.move()
  return lab
}

/** Asserts that a machine of `net` has exactly the files of the image after the script `changes`. */
export async function assertChanged(host: LabHost, machine: string): Promise<void> {
  assert.equal(await inside(host, `net/${machine}`, 'sh', '-c', listing), expected)
}
