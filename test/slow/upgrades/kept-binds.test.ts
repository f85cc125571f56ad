/** Bound folders stay whole in all drivers, on the host of an ordinary user, and beside hosts and slices of the previous release. */
import assert from 'node:assert/strict'
import {
  chownSync,
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import { after, afterEach, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { hostLossTimeoutMs } from '#core/run/claims.ts'
import type { TrashList } from '#api/trash.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { clientOf, exec, inside, nearMs, remove, show, succeeded, until } from '../../support/world.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { unpackRelease, upgrade } from './release.ts'

const release = unpackRelease()
const mesh = await Lab.create(['home', 'user', 'old'].map((name) => ({ name, delayMs: nearMs })))
after(async () => {
  await mesh[Symbol.asyncDispose]()
  release[Symbol.dispose]()
})
const home = mesh.host('home')
const user = mesh.host('user')
const old = mesh.host('old')
const userId = 5
// A failed test leaves its lab.
afterEach(async () => {
  for (const { name, mine } of await clientOf(home).api.list({})) if (mine) await remove(home, name)
})

/** Runs `violin` as an ordinary user, who sees the usual mode of /dev/net/tun. */
async function asUser(...args: readonly string[]): Promise<void> {
  const script = `mount -t tmpfs net /dev/net; mknod -m 666 /dev/net/tun c 10 200
    exec setpriv --reuid ${userId} --regid ${userId} --clear-groups -- "$@"`
  succeeded(await user.run(['unshare', '--mount', 'sh', '-ec', script, 'sh', ...user.violinArgv(...args)]))
}

old.program = release.program
mkdirSync(user.folder, { recursive: true, mode: 0o700 })
chownSync(user.folder, userId, userId)
await home.violin('init', '--name', 'home')
await home.startDaemon()

/** The mirror lacks `.git`, the owner of the key, and its hard link. */
const makeTree =
  'mkdir -m 700 .git; echo ref >.git/HEAD; echo secret >key; chmod 600 key; ln key hard; ln -s key link'
const listTree = "stat -c '%n %a %u' .git key; stat -c %h key; cat link .git/HEAD"

/** A lab with one node. It has a bind in its bind store with two more in it, and one that is a shared folder except in `qemu`. */
class Node {
  readonly name: string
  readonly #driver: string
  readonly #owner: LabHost
  #tree = ''

  constructor(name: string, driver: string, owner: LabHost = home, moreBinds = '') {
    this.name = name
    this.#driver = driver
    this.#owner = owner
    for (const path of [
      'app/conf',
      'app/gone/file',
      'app/db/x.db',
      'app/db/note',
      'inner/file',
      'out/file',
      'single'
    ])
      this.write(path, '1')
    const binds = `[app:/var/lib/app, inner:/var/lib/app/inner, single:/var/lib/app/single, out:/out${moreBinds}]`
    const start = "sh -c 'cd /var/lib/app; grep -rs . conf db gone new single | sort >/tmp/start'"
    this.write(
      'lab.clab.yml',
      `name: ${name}\ntopology: { nodes: { a: { kind: linux, binds: ${binds}, exec: ["${start}"] } } }\n`
    )
  }

  path(path: string): string {
    return join(home.folder, '..', `lab-${this.name}`, path)
  }

  read(path: string): string {
    return readFileSync(this.path(path), 'utf8')
  }

  write(path: string, text: string): void {
    mkdirSync(dirname(this.path(path)), { recursive: true })
    writeFileSync(this.path(path), text)
  }

  apply(...flags: string[]): Promise<string> {
    return this.#owner.violin(
      'apply',
      this.path(''),
      '--driver',
      this.#driver,
      '--pull',
      'never',
      '--yes',
      ...flags
    )
  }

  command(verb: string, ...args: string[]): Promise<string> {
    return this.#owner.violin(verb, `${this.name}/a`, ...args)
  }

  sh(script: string): Promise<string> {
    return inside(this.#owner, `${this.name}/a`, 'sh', '-ec', `cd /var/lib/app; ${script}`)
  }

  async moveTo({ name }: LabHost): Promise<void> {
    if ((await show(this.#owner, this.name)).entities[0]?.host !== name)
      await this.command('migrate', '--to', name)
  }

  async begin(): Promise<void> {
    await this.apply()
    await this.moveTo(this.#owner)
    const owner = this.#driver === 'netns' ? 0 : 100
    this.#tree = await this.sh(
      `${makeTree}; chown ${owner} key; ln -s file inner/link; ln -s file /out/link; ${listTree}`
    )
  }

  async assertWhole(): Promise<void> {
    const links = ['inner/link', '/out/link']
    assert.equal(
      await this.sh(`${listTree}; cat ${links.join(' ')}`),
      `${this.#tree}\n${'1'.repeat(links.length)}`
    )
  }

  /** Returns the files as the start script has seen them. */
  async atStart(): Promise<string> {
    return (await this.sh('cat /tmp/start')).replaceAll('\n', ' ')
  }

  async untilRunning(): Promise<void> {
    await until(
      'a new start',
      () => exec(this.#owner, `${this.name}/a`, 'test', '!', '-e', '/tmp/mark'),
      ({ status }) => status === 0,
      120_000
    )
  }

  async down(): Promise<void> {
    await this.#owner.violin('down', this.name)
  }
}

async function reboot(node: Node, host: LabHost): Promise<void> {
  await node.sh(': >/tmp/mark')
  await host.killAll()
  await host.startDaemon()
  await node.untilRunning()
}

async function assertInTrash(node: Node, host: LabHost): Promise<void> {
  await node.sh('echo last >.git/last')
  await node.down()
  const { items } = (await home.json('trash', node.name)) as TrashList
  const item = items.findLast((one) => one.host === host.name && one.name.startsWith('a:/'))
  await home.violin('trash', 'restore', item?.id ?? JSON.stringify(items), node.path('restored'))
  const [folder = ''] = globSync(node.path('restored/var_lib_app-*'))
  assert.equal(readFileSync(join(folder, '.git/last'), 'utf8'), 'last\n')
  assert.equal(readlinkSync(join(folder, 'link')), 'key')
  assert.equal(statSync(join(folder, 'key')).mode & 0o777, 0o600)
  for (const one of [home, user])
    await until(
      'no kept files',
      () => globSync(join(one.folder, 'kept/*')),
      ({ length }) => length === 0
    )
}

for (const driver of ['netns', 'uml'])
  test(`${driver}: binds survive a restart and a reboot, and have the user's edits before the programs start`, async () => {
    const node = new Node(driver, driver)
    await node.begin()
    await node.sh('chmod 640 conf; echo 2 >single')
    await node.command('stop')
    node.write('app/conf', '2')
    node.write('app/new/a b', '2')
    // With this file, the machine reads the edits from the disk of its host.
    if (driver === 'uml') node.write('app/large', 'x'.repeat(2 ** 17))
    rmSync(node.path('app/gone'), { recursive: true })
    await node.command('start')
    assert.equal(await node.atStart(), 'conf:2 db/note:1 db/x.db:1 new/a b:2 single:1')
    assert.equal(await node.sh('stat -c %a conf; echo 3 >conf'), '640')
    await node.assertWhole()

    await home.violin('save', node.name)
    assert.equal(node.read('app/conf'), '3\n')
    await reboot(node, home)
    assert.match(await node.atStart(), /^conf:3 /)
    await node.assertWhole()
    await node.down()
  })

// Until here, no other host could take a machine over during a reboot.
test('the hosts of an ordinary user and of the previous release join', async () => {
  await asUser('join', await mesh.invite(1), '--name', 'user')
  await asUser('settings', 'set', 'netns', 'true')
  await asUser('daemon', '--detach')
  await old.violin('join', await mesh.invite(1), '--name', 'old')
  await old.startDaemon()
  await mesh.waitUntilConverged()
})

for (const driver of ['netns', 'uml'])
  test(`${driver}: binds move between all hosts, and end in the trash`, async () => {
    const node = new Node(`moved-${driver}`, driver)
    await node.begin()
    await node.moveTo(user)
    await until(
      'the former store in the trash',
      () => globSync(join(home.folder, 'kept/*/files/_binds-*')),
      ({ length }) => length === 0
    )
    await node.command('restart')
    await node.assertWhole()
    await node.moveTo(old)
    await node.assertWhole()
    await node.sh('ln -s conf from-old')
    await node.moveTo(user)
    await node.assertWhole()
    assert.equal(await node.sh('cat from-old'), '1')
    await assertInTrash(node, user)
  })

test('a start rejects the edits of a directory with a conflict, and applies one that restores a first file', async () => {
  const node = new Node('edits', 'netns')
  await node.begin()
  await node.sh('echo 2 >conf')
  await node.command('stop')
  node.write('app/conf', '1')
  node.write('app/db/x.db', 'user')
  node.write('app/db/note', 'user')
  // The mirror lacks the last writes before a crash.
  const [folder = ''] = globSync(join(home.folder, 'kept/*/files/_binds-*/var_lib_app-*'))
  writeFileSync(join(folder, 'db/x.db-wal'), 'rows')
  await node.apply()
  assert.equal(await node.atStart(), 'conf:1 db/note:1 db/x.db-wal:rows db/x.db:1 gone/file:1 single:1')
  await node.down()
  assert.deepEqual(
    globSync('.violin-replaced/**/db/*', { cwd: node.path('') }).map((path) => node.read(path)),
    ['user', 'user']
  )
})

test('qemu: binds survive a restart and a move, and the mirror follows a rollback', async () => {
  const node = new Node('qemu', 'qemu')
  await node.begin()
  await node.command('restart')
  await node.assertWhole()
  await home.violin('checkpoint', node.name, 'first')
  await node.sh('echo later >conf; echo later >added')
  await home.violin('rollback', node.name, 'first', '--yes')
  await home.violin('save', node.name)
  assert.deepEqual([node.read('app/conf'), existsSync(node.path('app/added'))], ['1', false])
  assert.equal(await node.sh('sync; echo 3 >/proc/sys/vm/drop_caches; cat conf; [ ! -e added ]'), '1')
  await home.violin('checkpoint', node.name, 'first', '--delete')
  await node.moveTo(user)
  await node.assertWhole()
  await assertInTrash(node, user)
})

test('a virtual machine with an image keeps its binds, also on a host of the previous release', async () => {
  for (const { folder } of [home, old]) await giveRouterImage(folder)
  const node = new Node('image', 'uml', home, ', frr:/etc/frr')
  node.write('frr/frr.conf', 'hostname a\n')
  await node.begin()
  await node.command('restart')
  await node.assertWhole()
  await node.sh('vtysh -c write; rm conf')
  await node.moveTo(old)
  await node.assertWhole()
  await node.sh('[ ! -e conf ]; grep "frr version" /etc/frr/frr.conf')
  await node.down()
})

test('a node starts from the mirror on a host of the previous release, before its programs start', async () => {
  const node = new Node('failover', 'netns')
  await node.begin()
  await node.moveTo(user)
  await node.sh('echo 2 >conf; echo 2 >/out/file')
  await home.violin('save', node.name)
  await user.killAll()
  await sleep(2 * hostLossTimeoutMs)
  await node.moveTo(old)
  assert.match(await node.atStart(), /^conf:2 /)
  await home.violin('save', node.name)
  assert.equal(await node.sh('cat conf /out/file; readlink link; stat -c %a key'), '2\n2\nkey\n600')
  await asUser('daemon', '--detach')
  await node.down()
})

test('a lab of the previous release starts at once on a newer host', async () => {
  const node = new Node('older', 'netns', old)
  await node.begin()
  await node.moveTo(home)
  await node.command('restart')
  await node.assertWhole()
  assert.deepEqual((await show(home, node.name)).entities[0]?.warnings, [])
  await node.down()
})

test('a lab that the previous release started keeps its binds at `--update`, and is mirrored again', async () => {
  const node = new Node('upgraded', 'netns', old)
  await node.begin()
  await upgrade(old)
  await node.sh('echo 2 >conf; echo 2 >/out/new; echo mine >/root/note')
  await node.apply('--update')
  await node.assertWhole()
  assert.equal(await node.sh('cat /root/note'), 'mine')
  await old.violin('save', node.name)
  assert.deepEqual([node.read('app/conf'), node.read('out/new')], ['2\n', '2\n'])
  await node.down()
})
