/** The setting `mdns`, checked by a counter of the kernel for the packets that a host sends. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { meshOf, succeeded, until } from '../../support/world.ts'

const counter =
  'table inet count { chain output { type filter hook output priority 0; udp dport 5353 counter; udp sport 5353 counter; }; }'

async function startCounting(host: LabHost): Promise<void> {
  succeeded(await host.run(['nft', counter]))
}

async function hasSent(host: LabHost): Promise<boolean> {
  return /packets [1-9]/.test(succeeded(await host.run(['nft', 'list table inet count'])).stdout)
}

test('a host with `mdns` off neither asks nor answers, and stays in its mesh', async () => {
  await using lab = await meshOf('silent', 'usual')
  const silent = lab.host('silent')
  const usual = lab.host('usual')
  assert.match(await silent.violin('settings', 'set', 'mdns', 'false'), /it applies after a restart/)
  for (const host of lab.hosts) {
    await host.stopDaemon()
    await startCounting(host)
    await host.startDaemon()
  }
  await until('a query of the other host', () => hasSent(usual), Boolean)
  await lab.waitUntilConverged()
  assert.equal(await hasSent(silent), false)
  assert.equal(succeeded(await silent.run(['ss', '-Huln', 'sport = 5353'])).stdout, '')
})
