/** Moves a vSwitch to a host whose slice is not ready. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { apply, meshOf, refused, show, signalSlices, until } from '../../support/world.ts'

const lab = await meshOf('vps', 'laptop', 'den')
after(() => lab[Symbol.asyncDispose]())
const vps = lab.host('vps')

const topology = (lan: string): string => `name: shop
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24, ${lan} } }
hosts:
  client: { lan: lan1, on: laptop }
  server: { lan: lan1, on: den }
`
const activeHost = async (): Promise<unknown> => (await show(vps, 'shop')).lans[0]?.vswitch?.active

test('`migrate` waits for a host that `up` has just made a candidate', async () => {
  await apply(vps, topology('vswitch: [laptop]'))
  await apply(vps, topology('vswitch: [laptop, vps]'))
  await vps.violin('migrate', 'shop/lan1', '--to', 'vps')
  await until('the vSwitch on vps', activeHost, (active) => active === 'vps')
})

test('`migrate` names a candidate that does not take over', async (t) => {
  await vps.violin('migrate', 'shop/lan1', '--to', 'laptop')
  signalSlices(vps, 'SIGSTOP')
  // A resumed slice finds the last request, and can still take over.
  t.after(() => signalSlices(vps, 'SIGCONT'))
  const outcome = await vps.runViolin(['migrate', 'shop/lan1', '--to', 'vps'])
  refused(outcome, /vps has not taken over the vSwitch of lan1/)
  assert.equal(await activeHost(), 'laptop')
})
