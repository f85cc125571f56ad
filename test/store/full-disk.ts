/**
 * Fills a small file system in a separate mount namespace, to test the records of a host whose
 * disk is full. Prints the results as one JSON document.
 */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { HostId, WallTime } from '#core/base/ids.ts'
import { silentLog } from '#core/base/log.ts'
import { Records } from '#daemon/records/records.ts'
import { openStore } from '#store/level.ts'
import { ViolinError } from '#core/base/errors.ts'
import { dayMs, founder, root } from '../core/admission/keys.ts'
import { freshFounding, hostBody, specOn } from '../core/records/records.ts'

const folder = process.argv[2] as string
const ballast = join(folder, 'ballast')
const host = founder()
const self = host.chain.host as HostId
const loggedEvents: string[] = []

function records(store: Awaited<ReturnType<typeof openStore>>): Records {
  return new Records({
    root: root.publicKey,
    self,
    store,
    // The keys of the tests are valid for one day.
    wallNow: () => (host.ownerChain.endsAt - 300 * dayMs) as WallTime,
    eventLog: { add: (kind) => void loggedEvents.push(kind) },
    log: silentLog
  })
}

function fill(): void {
  for (const size of [65_536, 4096, 1]) {
    try {
      for (;;) writeFileSync(ballast, new Uint8Array(size), { flag: 'a' })
    } catch {
      // The disk is full at this size.
    }
  }
}

const store = await openStore(join(folder, 'store'))
const here = records(store)
const publish = (name: string): Promise<unknown> =>
  here.publish(
    {
      kind: 'host',
      version: here.nextVersion('host', host.signer.publicKey, ''),
      issuedAt: here.now,
      expiresAt: (here.now + 20 * dayMs) as WallTime,
      body: hostBody(host, { name }),
      chain: host.chain
    },
    host.signer
  )
await publish('roomy')
fill()
let published = 0
while (!loggedEvents.includes('store-failed') && published < 100) await publish(`full-${published++}`)
const own = here.view.members.get(self)?.body.name
const refused = await here
  .publish(
    {
      kind: 'violin',
      version: 1,
      issuedAt: here.now,
      expiresAt: (here.now + dayMs) as WallTime,
      body: { founding: freshFounding(host.owner.publicKey), spec: specOn([self]), ended: null },
      chain: host.ownerChain
    },
    host.owner
  )
  .then(
    () => 'kept',
    (error: unknown) => (error instanceof ViolinError ? error.code : String(error))
  )
const listed = here.set.violins().length
here.tick()
const readable = store.entries('records').length
rmSync(ballast)
for (let tries = 0; tries < 50 && !loggedEvents.includes('store-well'); tries++) {
  here.tick()
  await store.write([]).catch(() => undefined)
}
await store.close()
const again = await openStore(join(folder, 'store'))
const after = records(again)
const kept = after.view.members.get(self)?.body.name
const violins = after.set.violins().length
await again.close()
process.stdout.write(
  JSON.stringify({ loggedEvents, own, published, refused, listed, readable, kept, violins })
)
