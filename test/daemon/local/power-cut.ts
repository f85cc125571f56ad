/**
 * Does what commands acknowledge on an ext4 file system in a file, and copies that file after each step. A copy has
 * only what was synced, as the disk after a power cut. Arguments: the file, and the folder where it is mounted.
 */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { silentLog } from '#core/base/log.ts'
import { EventLog } from '#daemon/events/event-log.ts'
import { Settings } from '#daemon/local/settings.ts'
import { foundMesh } from '#daemon/membership/founding.ts'
import { ImageStore } from '#images/store.ts'
import type { PublicKey } from '#core/base/ids.ts'

const [disk, mounted] = process.argv.slice(2) as [string, string]
const dir = join(mounted, 'host')
const cutPower = (step: string): void => copyFileSync(disk, `${disk}.${step}`)

await foundMesh(dir, { name: 'a' })
cutPower('init')

await (await Settings.load(dir, 1024)).block('e'.repeat(64) as PublicKey)
cutPower('settings')

const images = new ImageStore(join(dir, 'images'))
const staging = await images.staging()
mkdirSync(join(staging, 'root'))
for (let number = 0; number < 50; number++)
  writeFileSync(join(staging, 'root', `${number}`), `file ${number}`)
await images.name('mine', await images.seal(staging))
cutPower('image')

// Nothing waits for the sync of an event. The kernel would write it by itself only after 30 s.
const eventLog = new EventLog(silentLog, dir)
eventLog.store()
const deadline = performance.now() + 15_000
for (const text of ['first event', 'second event']) {
  eventLog.add('changed', null, text)
  while (!readFileSync(disk).includes(text) && performance.now() < deadline) await sleep(50)
}
// The journal follows the content.
await sleep(1_000)
cutPower('events')
