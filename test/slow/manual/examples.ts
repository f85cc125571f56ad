/** Runs examples by their command. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync, readdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { test } from 'node:test'

const folder = fileURLToPath(new URL('../../../examples/', import.meta.url))

export const examples = readdirSync(folder).filter((one) => existsSync(`${folder}${one}/play.sh`))
/** Examples that count lost datagrams. On a busy computer their routers lose each other, and join again after a minute. */
export const timedExamples = ['pubsub', 'streaming']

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

export function testExample(name: string): void {
  test(`the example ${name} plays to its end`, async (t) => {
    // An example that outlasts its test would keep its lab busy, and slow down all later tests.
    const playing = promisify(execFile)(process.execPath, [`${folder}play.ts`, name], { signal: t.signal })
    assert.match((await playing).stdout, shown[name] as RegExp)
  })
}
