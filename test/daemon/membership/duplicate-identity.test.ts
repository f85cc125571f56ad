import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '#core/base/log.ts'
import type { SignedRecord } from '#core/records/record.ts'
import type { RecordsListener } from '#daemon/records/records.ts'
import { Corrections, watchDuplicateIdentity } from '#daemon/membership/duplicate-identity.ts'
import { publishHostRecord } from '#daemon/peers/host.ts'
import { founder } from '../../core/admission/keys.ts'
import { hostRecord } from '../../core/records/records.ts'
import { meshOf, type TestHost } from '../hosts.ts'

const host = founder()
const self = host.signer.publicKey
const own: SignedRecord = hostRecord(host)

/** Reports the host's own record `rounds` times as replaced by others; returns the warnings. */
async function warningsAfter(rounds: number, corrections = new Corrections()): Promise<readonly string[]> {
  const warnings: string[] = []
  let hear: RecordsListener = () => {}
  let spoken = Promise.withResolvers<void>()
  const end = watchDuplicateIdentity({
    corrections,
    self,
    records: {
      hasSignedOwnRecord: false,
      onChange(listener) {
        hear = listener
        return () => true
      }
    },
    publish: () => {
      spoken.resolve()
      return Promise.resolve(true)
    },
    warn: (text) => void warnings.push(text),
    log: silentLog,
    republishAfterMs: 1
  })
  for (let round = 0; round < rounds; round++) {
    spoken = Promise.withResolvers<void>()
    hear([own])
    await spoken.promise
    // Warnings appear in the same turn.
    await Promise.resolve()
  }
  end()
  return warnings
}

test('a restored host republishes its own record without a warning', async () => {
  assert.deepEqual(await warningsAfter(2), [])
})

test('a host that must republish its record repeatedly warns once of a duplicate identity', async () => {
  const warnings = await warningsAfter(9)
  assert.equal(warnings.length, 1)
  assert.match(warnings[0] as string, /another daemon uses the key of this host/)
})

test('a host may not leave for a clone of itself, but after a restore', async () => {
  const restored = new Corrections()
  const cloned = new Corrections()
  await warningsAfter(1, restored)
  restored.assertUnique()
  await warningsAfter(2, cloned)
  assert.throws(() => cloned.assertUnique(), /another daemon uses the key of this host/)
})

test('a host whose record changes often, as with new addresses, does not take itself for a clone', async () => {
  await using stack = new AsyncDisposableStack()
  const [a] = (await meshOf(['a'], stack)) as [TestHost]
  const corrections = new Corrections()
  let port = 1_000
  const publish = (): Promise<boolean> =>
    publishHostRecord(a.host, a.records, {
      addresses: [`/ip4/10.0.0.1/tcp/${port++}`],
      draining: false,
      left: false
    })
  const done = Promise.withResolvers<void>()
  stack.defer(
    watchDuplicateIdentity({
      corrections,
      self: a.host.identity.host.publicKey,
      records: a.records,
      publish: async () => {
        if (port < 1_005) return publish()
        done.resolve()
        return false
      },
      warn: done.reject,
      log: silentLog,
      republishAfterMs: 20
    })
  )
  await publish()
  await done.promise
  corrections.assertUnique()
})
