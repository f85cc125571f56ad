/** Tests that a virtual machine shows the files of an image with layers as the layers describe them. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { busyboxPath } from '#process/guest-system.ts'
import {
  capabilityRecord,
  dockerArchive,
  type Entry,
  layerOf,
  withCapabilities
} from '../../images/saved-image.ts'
import { vmDriver } from '../../support/drivers.ts'
import { failed } from '../../support/failures.ts'
import { apply, exec, inside, meshOf, succeeded } from '../../support/world.ts'

const lab = await meshOf('p1')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')

const mtime = new Date(1_700_000_000_000)
const web = { uid: 33, gid: 34, mtime }
const busybox = readFileSync(busyboxPath)
/** With those of the other layers and of VIOLIN, they nearly reach the limit of an image. */
const smallLayers = 120
/** Their entries fill several blocks of a folder. */
const manyNames = Array.from({ length: 300 }, (_, index) => `many/a-rather-long-name-${index}`)
const longTarget = 'x/'.repeat(2_040)

/** Replaces the placeholder `caf_` in a name, and corrects the checksum of its header. */
function withLatin1Name(layer: Uint8Array): Uint8Array {
  const bytes = Buffer.from(layer)
  const header = bytes.subarray(bytes.indexOf('data/caf_')).subarray(0, 512)
  header.write('data/caf\xe9', 'latin1')
  const sum = header.fill(' ', 148, 156).reduce((all, byte) => all + byte, 0)
  header.write(`${sum.toString(8).padStart(6, '0')}\0`, 148)
  return bytes
}

const layers = [
  await layerOf([
    ['etc/passwd', 'root:x:0:0::/root:/bin/sh\nweb:x:33:34::/:/bin/sh\n', { mode: 0o644 }],
    ['etc/group', 'root:x:0:\nweb:x:34:\n', { mode: 0o644 }],
    ['data/gone', 'gone'],
    ['data/opaque/old', 'old'],
    ['data/own', 'replaced'],
    ['data/secret', 'secret', { mode: 0o600, mtime }],
    ['srv/var/'],
    ['var', '', { type: 'symlink', linkname: 'srv/var' }],
    ['srv/var/run/app', 'app'],
    ['run', '', { type: 'symlink', linkname: 'var/run' }],
    ['long', '', { type: 'symlink', linkname: longTarget }],
    ...manyNames.map((name): Entry => [name, name])
  ]),
  withLatin1Name(
    await layerOf([
      ['data/.wh.gone'],
      ['data/opaque/', '', { ...web, mode: 0o2750 }],
      ['data/opaque/.wh..wh..opq'],
      ['data/opaque/new', '', { uid: 100_000, gid: 100_001, mode: 0o444, mtime }],
      ['data/own', 'own', { ...web, mode: 0o600 }],
      ['data/same', '', { type: 'link', linkname: 'data/own' }],
      ['data/link', '', { ...web, type: 'symlink', linkname: 'own', mode: 0o777 }],
      ['data/pipe', '', { ...web, type: 'fifo', mode: 0o640 }],
      ['data/setuid', 'program', { mode: 0o4755, mtime }],
      ['data/caf_', 'latin', { mode: 0o644, mtime }]
    ])
  ),
  withCapabilities(await layerOf([['opt/ping', busybox, { pax: capabilityRecord }]])),
  ...(await Promise.all(
    Array.from({ length: smallLayers }, (_, index) => layerOf([[`small/${index}`, `${index}\n`]]))
  ))
]
const input = await dockerArchive({ layers, config: { Cmd: ['sleep', '1000'] } })
succeeded(await home.runViolin(['image', 'import', '-', '--as', 'stack'], { input }))
await apply(
  home,
  `name: s
lans: { a: { subnet: 10.0.1.0/24 } }
hosts:
  plain: { lan: a, image: stack, driver: ${vmDriver} }
  kept: { lan: a, image: stack, driver: ${vmDriver}, keep: true }
`
)

const listing = `caf? -rw-r--r-- 0:0 1 1700000000
link lrwxrwxrwx 33:34 1 1700000000
opaque drwxr-s--- 33:34 2 1700000000
own -rw------- 33:34 2 1700000000
pipe prw-r----- 33:34 1 1700000000
same -rw------- 33:34 2 1700000000
secret -rw------- 0:0 1 1700000000
setuid -rwsr-xr-x 0:0 1 1700000000
opaque/new -r--r--r-- 100000:100001 1 1700000000`

for (const name of ['s/plain', 's/kept']) {
  const sh = (script: string): Promise<string> => inside(home, name, 'sh', '-ec', script)

  test(`${name} has the types, owners, modes, links and times of the layers`, async () => {
    assert.equal(await sh(`cd /data; stat -c '%n %A %u:%g %h %Y' * opaque/* | tr '\\351' '?'`), listing)
    assert.equal(await sh('readlink /long'), longTarget)
  })

  test(`${name} reads the data of each layer`, async () => {
    assert.equal(await sh(`cd /data; cat link same secret "$(printf 'caf\\351')"`), 'ownownsecretlatin')
    assert.equal(await sh('cat /many/*'), manyNames.toSorted().join(''))
    assert.equal(await sh('cat /small/* | sort -n'), [...Array(smallLayers).keys()].join('\n'))
    assert.equal(await sh('cat /run/app'), 'app')
    await sh('cmp /opt/ping /usr/lib/violin/busybox')
  })

  test(`a user of ${name} gains the capabilities of a file, and reads no file of root`, async () => {
    assert.match(await sh(`su web -c '/opt/ping -c 1 127.0.0.1'`), /1 packets received/)
    for (const path of ['/data/secret', '/usr/lib/violin/image/root/data/secret'])
      failed(await exec(home, name, 'su', 'web', '-c', `cat ${path}`), /Permission denied/)
  })

  test(`a changed file of ${name} keeps its owner and its data`, async () => {
    await sh(`su web -c 'echo er >>/data/own'; chown web /data/secret`)
    assert.equal(
      await sh('cd /data; stat -c "%u %a" own secret; cat own secret'),
      '33 600\n33 600\nowner\nsecret'
    )
  })
}
