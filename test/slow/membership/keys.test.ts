/** The procedures of docs/guides/keys.md. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { chmod, chown, copyFile, cp, readdir, readFile, rename, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { findReadableSecrets } from '#daemon/local/key-permissions.ts'
import { Departure } from '#daemon/moves/departure.ts'
import { checkFolder } from '#daemon/doctor/folder.ts'
import { deleteIdentity, rootKeyFile } from '#daemon/local/identity.ts'
import type { Slices } from '#daemon/slices/slices.ts'
import type { ViolinView } from '#core/records/view.ts'
import { withLink } from '#core/layout/edits.ts'
import type { Spec, SpecEntity, SpecNic, Topology, TopologyEntity } from '#core/spec/spec.ts'
import { needs } from '../../support/abilities.ts'
import { collect, meshOf, oneLan, startHost, type TestHost, until } from '../../daemon/hosts.ts'

type Three = [TestHost, TestHost, TestHost]

test('a host restored from a copy of its identity keeps its id and its VIOLINs', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, host] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(host.topologies.apply(oneLan('net', ['princeton', 'purdue']), true, 20_000))
  const copy = join(founder.dir, '..', 'copy')
  await cp(join(host.dir, 'identity'), copy, { recursive: true })
  await host.close()
  await rm(host.dir, { recursive: true })
  const dir = join(founder.dir, '..', 'anew')
  await cp(copy, join(dir, 'identity'), { recursive: true })
  const back = await startHost(dir)
  stack.defer(() => back.close())
  assert.equal(back.host.identity.id, host.host.identity.id)
  await back.mesh.dial(founder.mesh.addresses(), AbortSignal.timeout(10_000))
  await until(
    [back, founder],
    () => back.records.view.violins.size === 1 && founder.mesh.members().length === 1
  )
  await collect(back.topologies.delete('net', 20_000))
  await until([founder], () => [...founder.records.view.violins.values()].every(({ spec }) => spec === null))
})

test("a member with a copy of the owner key can change the owner's VIOLINs", async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, other] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(owner.topologies.apply(oneLan('net', ['princeton', 'purdue']), true, 20_000))
  await other.close()
  await copyFile(join(owner.dir, 'identity', 'owner.key'), join(other.dir, 'identity', 'owner.key'))
  const copied = await startHost(other.dir)
  stack.defer(() => copied.close())
  await until([copied], () => copied.mesh.members().length === 1)
  await collect(copied.topologies.apply(oneLan('net', ['princeton']), true, 20_000))
  await until([owner], () => [...owner.records.view.violins.values()].some(({ version }) => version === 2))
  assert.equal((await owner.violins.show('net')).entities.length, 1)
})

/** Copies the owner key of one host to another, and restarts that. */
async function copyOwner(from: TestHost, to: TestHost, stack: AsyncDisposableStack): Promise<TestHost> {
  await to.close()
  await copyFile(join(from.dir, 'identity', 'owner.key'), join(to.dir, 'identity', 'owner.key'))
  return restart(to, stack)
}

/** Restarts a stopped host from its folder. */
async function restart({ dir, slices }: TestHost, stack: AsyncDisposableStack): Promise<TestHost> {
  const back = await startHost(dir, slices)
  stack.defer(() => back.close())
  return back
}

/** Returns the texts of all events of one kind. */
async function eventTexts({ eventLog }: TestHost, kind: string): Promise<string[]> {
  const texts: string[] = []
  for await (const event of eventLog.read(false)) if (event.kind === kind) texts.push(event.text)
  return texts
}

async function countEvents(host: TestHost, kind: string): Promise<number> {
  return (await eventTexts(host, kind)).length
}

/** Returns the only VIOLIN that a host knows. */
function onlyViolin({ records }: TestHost): ViolinView | undefined {
  return [...records.view.violins.values()][0]
}

test("every host with the owner key stores and shows the owner's VIOLINs", async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, other] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(owner.topologies.apply(oneLan('net', ['princeton']), true, 20_000))
  const copied = await copyOwner(owner, other, stack)
  await until([copied], () => onlyViolin(copied)?.version === 1)
  assert.equal((await copied.violins.show('net')).state, 'running')
  for (const { violins } of [owner, copied]) {
    assert.equal((await violins.show('net')).owner, 'princeton, purdue')
    assert.deepEqual(
      (await violins.list()).map((row) => row.owner),
      ['princeton, purdue']
    )
    assert.equal(violins.find('net@purdue').id, onlyViolin(owner)?.id)
  }
  await copied.close()
  const back = await restart(other, stack)
  await until([back], () => onlyViolin(back)?.version === 1 && back.mesh.members().length === 1)
  await collect(back.topologies.delete('net', 20_000))
  await owner.reconciled(() => owner.slices.specs.size === 0)
})

test('after the revocation of a laptop, another host with the owner key signs its VIOLINs again', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, runner, other] = (await meshOf(['princeton', 'chicago', 'purdue'], stack)) as Three
  await collect(owner.topologies.apply(oneLan('net', ['chicago']), true, 20_000))
  const laptop = await copyOwner(owner, other, stack)
  await until([laptop], () => onlyViolin(laptop)?.version === 1 && laptop.mesh.members().length === 2)
  await collect(laptop.topologies.apply(oneLan('net', ['chicago', 'princeton']), true, 20_000))
  await until([owner, runner], () => [owner, runner].every((one) => onlyViolin(one)?.version === 2))
  await owner.revocations.revoke(laptop.host.identity.id)
  await until([owner, runner], () => [owner, runner].every((one) => onlyViolin(one)?.version === 3))
  await runner.reconciled(() => [...runner.slices.specs.values()].every(({ version }) => version === 3))
  for (const one of [owner, runner]) {
    assert.equal(onlyViolin(one)?.spec?.entities.length, 2)
    assert.equal(await countEvents(one, 'stopped'), 0)
  }
  assert.equal(await countEvents(owner, 'signed-anew'), 1)
})

test('entities keep running without a record until the host learns their current one', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, runner] = (await meshOf(['princeton', 'chicago'], stack)) as [TestHost, TestHost]
  await collect(owner.topologies.apply(oneLan('net', ['chicago']), true, 20_000))
  await runner.close()
  await rm(join(runner.dir, 'store'), { recursive: true })
  const back = await restart(runner, stack)
  assert.equal(back.slices.specs.size, 1)
  await back.mesh.dial(owner.mesh.addresses(), AbortSignal.timeout(10_000))
  await until([back], () => onlyViolin(back)?.version === 1)
  await back.reconciled(() => back.reconciler.violins.all().values().next().value?.part?.version === 1)
  assert.equal(await countEvents(back, 'stopped'), 0)
  assert.deepEqual(await eventTexts(back, 'adopted'), [
    'adopted its slice, which kept running without a daemon'
  ])
  await collect(owner.topologies.delete('net', 20_000))
  await back.reconciled(() => back.slices.specs.size === 0)
})

test('two versions signed during a partition merge into one, and the other is reported lost', async () => {
  await using stack = new AsyncDisposableStack()
  const [first, second] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  const wherever = (name: string, ...others: TopologyEntity[]): Topology => {
    const topology = oneLan('net', ['princeton'])
    const { on: _, ...entity } = topology.entities[0] as TopologyEntity
    return { ...topology, entities: [{ ...entity, name }, ...others] }
  }
  const pinned = (name: string, on: string): TopologyEntity => ({
    ...(oneLan('net', [on]).entities[0] as TopologyEntity),
    name
  })
  await collect(first.topologies.apply(wherever('h1'), true, 20_000))
  let two = await copyOwner(first, second, stack)
  await until([two, first], () => onlyViolin(two) !== undefined && first.mesh.members().length === 1)
  await first.close()
  await until([two], () => two.mesh.members().length === 0)
  await collect(two.topologies.apply(wherever('h1', pinned('h4', 'purdue')), false, 20_000))
  await two.close()
  const one = await restart(first, stack)
  await collect(one.topologies.apply(wherever('h1', pinned('h5', 'princeton')), false, 20_000))
  two = await restart(second, stack)
  const hash = (host: TestHost): string | undefined => onlyViolin(host)?.record.hash
  const bodies = [hash(one), hash(two)]
  assert.notEqual(bodies[0], bodies[1])
  await two.mesh.dial(one.mesh.addresses(), AbortSignal.timeout(10_000))
  const both = [one, two]
  await until(both, () => hash(one) === hash(two))
  assert.equal(
    hash(one),
    (bodies as string[]).reduce((a, b) => (a < b ? a : b))
  )
  const runners = (): TestHost[] =>
    both.filter(({ slices }) =>
      [...slices.specs.values()].some(({ entities }) => entities.some(({ name }) => name === 'h1'))
    )
  const winner = hash(one) === bodies[0] ? one : two
  // A version leaves the entity on the absent host if its signer knew that it ran there.
  const placedOn = onlyViolin(winner)?.spec?.entities.find(({ name }) => name === 'h1')?.hosts[0]
  const runsOnlyThere = (): boolean => runners().length === 1 && runners()[0]?.host.identity.id === placedOn
  await Promise.race(both.map((host) => host.reconciled(runsOnlyThere)))
  const loser = winner === one ? two : one
  assert.equal((await winner.violins.show('net')).lost, null)
  const lost = await lostVersionOf(loser)
  assert.match(lost ?? '', /^version 2, signed here at /)
  assert.deepEqual(
    [await countEvents(winner, 'version-lost'), await eventTexts(loser, 'version-lost')],
    [0, [lost]]
  )
})

/** Returns what `show` says of a version that was signed on this host and lost. */
async function lostVersionOf({ violins }: TestHost): Promise<string | null> {
  return (await violins.show('net')).lost
}

/** Sets the delay of the first vNIC, which makes a new version. */
async function setDelay({ changes }: TestHost, delayUs: number): Promise<ViolinView> {
  return changes.change('net', (spec) => {
    const { name, nics } = spec.entities[0] as SpecEntity
    return withLink(spec, { entity: name, nic: (nics[0] as SpecNic).name, set: { delayUs } })
  })
}

test('a host reports a change of its own that a later version from another host replaced', async () => {
  await using stack = new AsyncDisposableStack()
  const [first, second] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(first.topologies.apply(oneLan('net', ['princeton', 'purdue']), true, 20_000))
  let two = await copyOwner(first, second, stack)
  await until(
    [two, first],
    () => onlyViolin(two)?.ownerHosts.length === 2 && first.mesh.members().length === 1
  )
  await first.close()
  await until([two], () => two.mesh.members().length === 0)
  for (const delayUs of [1, 2]) await setDelay(two, delayUs)
  await two.close()
  let one = await restart(first, stack)
  const mine = await setDelay(one, 33)
  assert.equal(mine.version, 2)
  // The version that was signed before the restart is still known.
  await one.close()
  one = await restart(first, stack)
  assert.equal(await lostVersionOf(one), null)
  two = await restart(second, stack)
  await two.mesh.dial(one.mesh.addresses(), AbortSignal.timeout(10_000))
  await until([one], () => onlyViolin(one)?.version === 3)
  const lost = await lostVersionOf(one)
  const says =
    /^version 2, signed here at \S+, was replaced by version 3, which purdue signed at \S+ and which lacks these changes; run `violin up FILE` again, or repeat the change$/
  assert.match(lost ?? '', says)
  assert.deepEqual(await eventTexts(one, 'version-lost'), [lost])
  assert.throws(() => one.changes.assertCurrent(mine), /changed again \(version 3\)/)
  assert.deepEqual([await lostVersionOf(two), await countEvents(two, 'version-lost')], [null, 0])
  await one.close()
  one = await restart(first, stack)
  assert.deepEqual(
    [await lostVersionOf(one), await countEvents(one, 'version-lost')],
    [lost, 0],
    'still shown, reported once'
  )
  await setDelay(one, 33)
  await until([two], () => onlyViolin(two)?.version === 4)
  assert.equal(await lostVersionOf(one), null)
})

test('a restored host reports a lost version only if it signed one after the restore', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, host] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(host.topologies.apply(oneLan('net', ['princeton', 'purdue']), true, 20_000))
  await host.close()
  const backup = join(founder.dir, '..', 'backup')
  await cp(host.dir, backup, { recursive: true })
  const restore = async (): Promise<void> => {
    await rm(host.dir, { recursive: true })
    await cp(backup, host.dir, { recursive: true })
  }
  const before = await restart(host, stack)
  for (const delayUs of [1, 2, 3]) await setDelay(before, delayUs)
  await until([before, founder], () => onlyViolin(founder)?.version === 4)
  await before.close()
  await restore()
  const silent = await restart(host, stack)
  await until([silent], () => onlyViolin(silent)?.version === 4)
  assert.deepEqual(
    [await lostVersionOf(silent), await countEvents(silent, 'version-lost')],
    [null, 0],
    'it signed nothing'
  )
  await silent.close()
  await founder.close()
  await restore()
  const apart = await restart(host, stack)
  for (const delayUs of [44, 45]) await setDelay(apart, delayUs)
  assert.equal(onlyViolin(apart)?.version, 3)
  const other = await restart(founder, stack)
  await other.mesh.dial(apart.mesh.addresses(), AbortSignal.timeout(10_000))
  await until([apart], () => onlyViolin(apart)?.version === 4)
  const lost = await lostVersionOf(apart)
  assert.match(
    lost ?? '',
    /^version 3, signed here at \S+, was replaced by version 4, which purdue signed at /
  )
  assert.deepEqual(await eventTexts(apart, 'version-lost'), [lost])
  await collect(apart.topologies.apply(oneLan('net', ['princeton', 'purdue']), false, 20_000))
  assert.deepEqual([onlyViolin(apart)?.version, await lostVersionOf(apart)], [5, null])
})

test('of two concurrent changes each is applied or reported as lost', async () => {
  await using stack = new AsyncDisposableStack()
  const [laptop, desk] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(laptop.topologies.apply(oneLan('net', ['princeton', 'purdue']), true, 20_000))
  const hosts = [laptop, await copyOwner(laptop, desk, stack)]
  await until(hosts, () => hosts.every(({ mesh }) => mesh.members().length === 1))
  const delayOf = (spec: Spec, index: number): number | undefined =>
    spec.entities[index]?.nics[0]?.link?.delayUs
  for (let delayUs = 1; delayUs <= 8; delayUs++) {
    const made = await Promise.allSettled(
      hosts.map(({ changes }, index) =>
        changes.change('net', (spec) => {
          const { name, nics } = spec.entities[index] as SpecEntity
          return withLink(spec, { entity: name, nic: (nics[0] as SpecNic).name, set: { delayUs } })
        })
      )
    )
    const hashes = (): Set<string> =>
      new Set(
        hosts.flatMap(({ records }) => [...records.view.violins.values()].map(({ record }) => record.hash))
      )
    await until(hosts, () => hashes().size === 1)
    const [standing] = laptop.records.view.violins.values()
    let counting = 0
    for (const [index, one] of made.entries()) {
      const { changes, host } = hosts[index] as TestHost
      if (one.status === 'rejected') assert.match(String(one.reason), /net was changed again/)
      else {
        assert.equal(one.value.ownerHost, host.identity.id, 'signed by this host')
        try {
          changes.assertCurrent(one.value)
        } catch {
          continue
        }
        assert.equal(delayOf(standing?.spec as Spec, index), delayUs)
        counting++
      }
    }
    assert.ok(counting > 0)
  }
})

test('`leave` deletes only VIOLINs whose owner key is on no other host', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, other] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(owner.topologies.apply(oneLan('net', ['princeton', 'purdue']), true, 20_000))
  assert.deepEqual(owner.violins.listWithOneOwnerKey(), [{ name: 'net', others: [] }])
  const copied = await copyOwner(owner, other, stack)
  const keyIsKnown = ({ violins }: TestHost): boolean =>
    violins.listWithOneOwnerKey().some(({ others }) => others.length === 1)
  await until([copied, owner], () => keyIsKnown(copied) && keyIsKnown(owner))
  const left = Promise.withResolvers<void>()
  const departure = new Departure({
    ...copied,
    slices: copied.slices as unknown as Slices,
    reconciler: copied.reconciler,
    onLeft: () => Promise.resolve(),
    shutdown: left.resolve
  })
  const progress = await collect(departure.leave(true))
  await left.promise
  assert.ok(
    progress.some((row) => row.kind === 'step' && /net stays: it also belongs to princeton/.test(row.text))
  )
  await until([owner], () => owner.violins.listWithOneOwnerKey().every(({ others }) => others.length === 0))
  assert.deepEqual(owner.violins.listWithOneOwnerKey(), [{ name: 'net', others: [] }])
})

test('doctor warns of a root key on the host, and any member with the key can revoke', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, member, other] = (await meshOf(['princeton', 'purdue', 'washington'], stack)) as Three
  const detail = async (): Promise<string> =>
    (await checkFolder(founder.dir)).checks.find(({ name }) => name === 'root key')?.detail ?? ''
  assert.match(await detail(), /^stored in /)
  await rename(rootKeyFile(founder.dir), rootKeyFile(member.dir))
  assert.match(await detail(), /not on this host/)
  await member.revocations.revoke('princeton')
  await until([other], () => !other.mesh.members().includes(founder.host.identity.id))
})

test('an admin above an owner can end its VIOLINs without the owner key', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, owner] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(owner.topologies.apply(oneLan('net', ['princeton']), true, 20_000))
  await founder.api.refuse({ owner: 'net', undo: false, everywhere: true })
  await founder.reconciled(() => founder.slices.specs.size === 0)
})

test('doctor reports secrets that others can read, and a command that fixes them', async () => {
  await using stack = new AsyncDisposableStack()
  const [host] = (await meshOf(['princeton'], stack)) as [TestHost]
  const secrets = async (): Promise<unknown> =>
    (await checkFolder(host.dir)).checks.find(({ name }) => name === 'secrets')
  const well = { name: 'secrets', ok: true, detail: 'readable only by their owner', remedy: '' }
  assert.deepEqual(await secrets(), well)
  const folder = join(host.dir, 'identity')
  await chmod(join(folder, 'host.key'), 0o644)
  await chmod(join(folder, 'owner.key'), 0o620)
  assert.deepEqual(await secrets(), {
    name: 'secrets',
    ok: false,
    detail: `other users can read host.key, owner.key in ${folder}`,
    remedy: `chmod 600 ${folder}/host.key ${folder}/owner.key`,
    code: 'secrets-exposed'
  })
  await promisify(execFile)('sh', ['-c', (await findReadableSecrets(host.dir))?.remedy ?? ''])
  assert.deepEqual(await secrets(), well)
})

test('doctor reports a folder of root that other users can write', needs('root'), async () => {
  await using stack = new AsyncDisposableStack()
  const [host] = (await meshOf(['princeton'], stack)) as [TestHost]
  for (const [folder, change] of [
    [host.dir, () => chmod(host.dir, 0o777)],
    [join(host.dir, 'identity'), () => chown(join(host.dir, 'identity'), 65_534, 0)]
  ] as const) {
    await change()
    const found = await findReadableSecrets(host.dir)
    assert.equal(found?.detail, `other users can write ${folder}, and this daemon runs as root`)
    await promisify(execFile)('sh', ['-c', found.remedy])
    assert.equal(await findReadableSecrets(host.dir), null)
  }
})

test('only their user can read the secrets of a host', async () => {
  await using stack = new AsyncDisposableStack()
  const [host] = (await meshOf(['princeton'], stack)) as [TestHost]
  for (const name of ['root.key', 'host.key', 'owner.key'])
    assert.equal((await stat(join(host.dir, 'identity', name))).mode & 0o777, 0o600, name)
})

test("a host with a further owner key changes that owner's VIOLINs and its own, also after a restart", async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, other] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(owner.topologies.apply(oneLan('theirs', ['princeton', 'purdue']), true, 20_000))
  await other.host.addOwnerKey(
    Buffer.from(await readFile(join(owner.dir, 'identity', 'owner.key'), 'utf8'), 'hex')
  )
  await other.close()
  const back = await restart(other, stack)
  await until([owner], () => onlyViolin(owner)?.ownerHosts.length === 2)
  await collect(back.topologies.apply(oneLan('theirs', ['princeton']), true, 20_000))
  await collect(back.topologies.apply(oneLan('own', ['princeton']), true, 20_000))
  const signed = ['theirs', 'own'].map((name) => owner.violins.find(name))
  assert.deepEqual(
    signed.map(({ version, owner: key }) => [version, key]),
    [
      [2, owner.host.identity.owner.publicKey],
      [1, back.host.identity.owner.publicKey]
    ]
  )
  await back.close()
  await deleteIdentity(back.dir)
  assert.equal((await readdir(back.dir)).filter((name) => name.startsWith('owner-')).length, 2)
})
