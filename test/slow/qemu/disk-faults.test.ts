/** The faults of the disks of machines that boot a disk image, with each controller. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, test, type TestContext } from 'node:test'
import { importDiskUser } from '../../support/boot-sectors.ts'
import { apply, clientOf, meshOf, remove, until } from '../../support/world.ts'

const lab = await meshOf('home')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('home')
const net = clientOf(home).violin('net')
await importDiskUser(home, 'user')

/** Opens the console of the machine, and waits for its boot. */
async function openConsole() {
  const child = home.spawn(['script', '-qefc', home.violinArgv('console', 'net/vm').join(' '), '/dev/null'])
  const ended = once(child, 'close')
  let text = ''
  child.stdout?.on('data', (chunk) => (text += String(chunk)))
  const next = async (pattern: RegExp): Promise<number> => {
    while (!pattern.test(text)) await once(child.stdout ?? assert.fail(), 'data')
    const number = Number(pattern.exec(text)?.[1])
    text = ''
    return number
  }
  const request = async (key: string): Promise<string> => {
    child.stdin?.write(key)
    return (await next(/=(\d)/)) === 0 ? 'works' : 'fails'
  }
  return {
    boots: await next(/#(\d)/),
    read: () => request('2'),
    write: () => request('3'),
    async [Symbol.asyncDispose]() {
      // Ctrl-] leaves.
      child.stdin?.on('error', () => undefined).write('\x1d')
      await ended
    }
  }
}

async function timeOf(request: () => Promise<string>): Promise<number> {
  const startMs = performance.now()
  assert.equal(await request(), 'works')
  return performance.now() - startMs
}

async function up(t: TestContext, disk: string): Promise<void> {
  const vm = { lan: 'l', driver: 'qemu', image: 'user', seed: 'none', memory: '32M', keep: true, disk }
  t.after(() => remove(home, 'net'))
  await apply(home, JSON.stringify({ name: 'net', lans: { l: { subnet: '10.0.0.0/24' } }, hosts: { vm } }))
}

for (const disk of ['virtio', 'ide']) {
  test(`${disk}: a slow or stalled disk image delays reads and writes until it is healed`, async (t) => {
    await up(t, disk)
    await using vm = await openConsole()
    await net.disk('vm', 'slow', { by: '1s' })
    assert.deepEqual(await net.faults(), [{ id: 'disk-vm', description: 'the disk of vm is slow by 1s' }])
    for (const request of [vm.read, vm.write]) assert.ok((await timeOf(request)) >= 1_000)
    await assert.rejects(net.checkpoint('now'), /the disk of vm is slow/)
    for (const request of [vm.read, vm.write]) {
      const startMs = performance.now()
      await net.disk('vm', 'stalled', { for: '2s' })
      assert.equal(await request(), 'works')
      assert.ok(performance.now() - startMs >= 2_000)
    }
    await net.disk('vm', 'slow', { by: '60s' })
    const delayed = timeOf(vm.write)
    await net.heal()
    assert.ok((await delayed) + (await timeOf(vm.read)) < 30_000)
    await net.checkpoint('healed')
    await net.rollback('healed')
    await net.disk('vm', 'stalled')
    await net.crash('vm')
    assert.deepEqual(await net.failures(), [])
  })

  test(`${disk}: a full disk image fails writes, a failing one reads too, and the end boots it again`, async (t) => {
    await up(t, disk)
    {
      await using vm = await openConsole()
      await net.disk('vm', 'full')
      assert.deepEqual([await vm.read(), await vm.write()], ['works', 'fails'])
      await net.disk('vm', 'failing')
      assert.deepEqual([await vm.read(), await vm.write()], ['fails', 'fails'])
    }
    await net.disk('vm', 'full', { for: '1s' })
    await until(
      'the end of the fault',
      () => net.faults(),
      (faults) => faults.length === 0
    )
    await net.wait()
    await using vm = await openConsole()
    assert.deepEqual([vm.boots, await vm.read(), await vm.write()], [2, 'works', 'works'])
    assert.deepEqual(await net.failures(), [])
  })
}
