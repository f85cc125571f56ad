/** Runs every example by its command, and checks that it leaves nothing behind. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync, readdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { test } from 'node:test'
import { hostImage } from '../../examples/recursion/image.ts'
import { routerImage } from '../images/router-image.ts'

const folder = fileURLToPath(new URL('../../examples/', import.meta.url))
await routerImage()
hostImage()

/** Expected output of each example. */
const shown: Readonly<Record<string, RegExp>> = {
  anycast: /this is near\n(.*\n)*near dies:\n(.*\n)*this is far\n/,
  gateway: /nothing comes in +passed .* it entered r and did not leave\n4 of 4 checks passed/,
  pim: /near heard:\n.*KBytes.*\nfar heard:\n.*KBytes/,
  pubsub:
    /farmer: weather of station: \d\d received(.*\n)+reader: news of agency: \d\d received(.*\n)+editor: (weather|news) of .*\neditor: (news|weather) of /,
  ring: /longest silence: \d+ ms\n/,
  // The first packets may be lost until multicast routes exist; the output shows one of the last pictures.
  streaming:
    /monitor: [78]\d\d received(.*\n)+tv1: [78]\d\d received(.*\n)+tv2: [78]\d\d received(.*\n)+tv3: [78]\d\d received.*; [45]\d pictures whole\n(@{6}%{6}\*{6}\+{6}={6}-{6}\.{6} *\n){3}/
}

for (const name of readdirSync(folder).filter((one) => existsSync(`${folder}${one}/play.sh`)))
  test(`the example ${name} plays to its end`, async (t) => {
    // An example that outlasts its test would keep its lab busy, and slow down all later tests.
    const playing = promisify(execFile)(process.execPath, [`${folder}play.ts`, name], { signal: t.signal })
    assert.match((await playing).stdout, shown[name] as RegExp)
  })
