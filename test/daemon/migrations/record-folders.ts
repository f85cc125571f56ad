/**
 * Lets two hosts of a release store all that they can, cuts their power, and packs their folders. It needs root.
 *
 *     scripts/run test/daemon/migrations/record-folders.ts CHECKOUT
 *
 * CHECKOUT has the release, after `npm run build`. The commits are a949a0d (0.1.0), 049d6d80 (0.2.0), a46a727c (0.3.0),
 * f4e21b5a (0.4.0), 36da81f3 (0.5.0) and 7f9135c0 (0.6.0).
 */
import { globSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import type { ImageHash } from '#core/spec/image.ts'
import type { ImageStore } from '#images/store.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { bootsOf, importCounter } from '../../support/boot-sectors.ts'
import { nearMs, succeeded, until } from '../../support/world.ts'
import { copiedMachines, hostNames, packFolders, recoveryName, type Release, stores } from './folders.ts'

const checkout = resolve(process.argv[2] ?? '')
const manifest = readFileSync(join(checkout, 'package.json'), 'utf8')
const release = (JSON.parse(manifest) as { readonly version: Release }).version

await using lab = await Lab.create(hostNames.map((name) => ({ name, delayMs: nearMs })))
const [h1, h2] = lab.hosts as [LabHost, LabHost]
const parent = dirname(h1.folder)
const labFolder = join(parent, 'shop')
const lans = 'lans: { l: { subnet: 10.0.0.0/24 } }'

async function apply(host: LabHost, input: string): Promise<void> {
  succeeded(await host.runViolin(['apply', '-'], { input }))
}

async function run(machine: string, script: string): Promise<void> {
  await h1.violin('exec', machine, '--', 'sh', '-ec', script)
}

/** Uses the release's own code, because only later releases import a folder. */
async function addImage(): Promise<void> {
  type Store = Pick<ImageStore, 'staging' | 'name' | 'seal'> & { keep?(staging: string): Promise<ImageHash> }
  const { ImageStore: Store } = (await import(join(checkout, 'src/images/store.ts'))) as {
    ImageStore: new (folder: string) => Store
  }
  const store = new Store(join(h1.folder, 'images'))
  const staging = await store.staging()
  mkdirSync(join(staging, 'root/etc'), { recursive: true })
  writeFileSync(join(staging, 'root/etc/motd'), 'welcome\n')
  // Release 0.1.0 calls the method `keep`.
  await store.name('small', await (store.keep?.(staging) ?? store.seal(staging)))
}

async function addKeptFiles(): Promise<void> {
  const topology = (more: string): string => `name: kept\ndriver: netns\n${lans}
hosts:
  folder: { lan: l, on: h1, keep: true, users: true, shared: { /shared: "" } }
  disk: { lan: l, on: h1, keep: true, driver: uml }
  ${more}`
  await apply(h1, topology(stores(release, 'trash') ? 'gone: { lan: l, on: h1, keep: true }' : ''))
  if (stores(release, 'trash')) {
    await run('kept/gone', 'echo trashed >/root/note')
    await apply(h1, topology(''))
  }
  await run('kept/folder', 'echo common >/shared/note; rm /sbin')
  const inBoth = async (script: string): Promise<void> => {
    for (const name of ['folder', 'disk']) await run(`kept/${name}`, `cd /root; ${script}; sync`)
  }
  await inBoth('echo saved >note; chown 1000 note; chmod 640 note; ln note second; ln -s note link')
  await h1.violin('checkpoint', 'kept')
  await inBoth('echo later >note')
}

async function addCopies(): Promise<void> {
  const machines = Object.entries(copiedMachines(release))
  const entries = machines.map(([name, driver]) => `${name}: { lan: l, driver: ${driver}, snapshot: 10s }`)
  await apply(h1, `name: copies\n${lans}\nhosts: { ${entries.join(', ')} }`)
  const names = machines.map(([name]) => name)
  for (const name of names) {
    await h1.violin('migrate', `copies/${name}`, '--to', 'h1')
    await run(`copies/${name}`, 'cd /root; mkdir -m 750 own; echo copied >own/note; ln -s own/note link')
  }
  await run('copies/copied', 'rm /sbin; mkdir /sbin; echo replaced >/sbin/note')
  if (stores(release, 'disk image')) {
    await importCounter(h1, 'counter')
    const machine = '{ lan: l, driver: qemu, image: counter, seed: none, memory: 32M, snapshot: 10s }'
    await apply(h1, `name: disks\n${lans}\nhosts: { vm: ${machine} }`)
    await bootsOf(h1, 'disks')
    names.push('vm')
  }
  const changedAt = Date.now() + 2_000
  for (const name of names)
    await until(
      `a copy of ${name}`,
      () => setTimeout(500, globSync(join(parent, `h?/snapshots/*/${name}.*`))),
      (paths) => paths.some((path) => !path.endsWith('.new') && statSync(path).mtimeMs > changedAt)
    )
}

async function addClass(): Promise<void> {
  const file = join(parent, 'ex.violin.yaml')
  const roster = join(parent, 'roster.csv')
  writeFileSync(
    file,
    `name: ex\ndriver: netns\n${lans}
hosts: { a: { lan: l, ip: none }, b: { lan: l, ip: 10.0.0.5 } }
checks: { ping: { from: a, reachable: 10.0.0.5, deadline: 3s } }`
  )
  writeFileSync(roster, 'name,host\nAda,h2\n')
  await h1.violin('class', 'start', file, roster)
  await run('ex-ada/a', 'echo ip addr add 10.0.0.9/24 dev eth0 >/root/solution; sync')
}

async function addLab(): Promise<void> {
  mkdirSync(join(labFolder, 'work'), { recursive: true })
  const bound = '{ kind: linux, binds: [work:/work] }'
  // Release 0.3.0 only copies a folder that a single node binds.
  const topology = `topology: { nodes: { a: ${bound}, b: ${release === '0.3.0' ? bound : '{ kind: linux }'} } }`
  writeFileSync(join(labFolder, 'shop.clab.yml'), `name: shop\n${topology}\n`)
  await h1.violin('apply', labFolder, '--driver', 'netns', '--pull', 'never', '--yes')
}

async function addRole(): Promise<void> {
  await h1.violin('share', 'plain', '--with', 'h2', '--role', 'owner')
  // Release 0.3.0 has no `--accept`. A change with the role counts as consent.
  if (release !== '0.3.0') await h2.violin('share', 'plain@h1', '--accept')
  await h2.violin('link', 'set', 'plain/a:eth0', '--delay', '1ms')
}

for (const host of lab.hosts) {
  host.program = join(checkout, 'dist/violin.js')
  // These releases would write the names of a private network to the computer's /etc/hosts.
  if (stores(release, 'private network')) host.presetSettings({ hostsFile: null })
  if (stores(release, 'kept files')) host.presetSettings({ keptMiB: 32 })
}
await addImage()
await lab.foundMesh()
await apply(
  h1,
  `name: plain\ndriver: netns\n${lans}
hosts: { a: { lan: l, on: h1, env: { WORD: stored } }, b: { lan: l, on: h2, ip: 10.0.0.2 } }`
)
if (stores(release, 'private network')) {
  await h1.violin('network', 'create', 'home', '--subnet', '10.84.3.0/24')
  await h2.violin('network', 'join', 'home')
}
if (stores(release, 'roles')) await addRole()
if (stores(release, 'kept files')) await addKeptFiles()
if (stores(release, 'class')) await addClass()
if (stores(release, 'lab')) await addLab()
if (stores(release, 'copies')) await addCopies()
if (stores(release, 'recovery file')) await h1.violin('backup', join(parent, recoveryName))
const token = await lab.invite(1)
await Promise.all(lab.hosts.map((host) => host.killAll()))
packFolders(release, parent, { writtenAt: Date.now(), token, labFolder })
