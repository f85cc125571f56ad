/** The neighbours of a machine reach it at once when it has the address of a former one, whose MAC they have stored. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { testedDrivers } from '../../support/drivers.ts'
import { apply, inside, remove, sharedMesh, show, until } from '../../support/world.ts'

const home = (await sharedMesh()).host('p1')
const addresses = ['10.0.0.5', 'fd00::5']

function topology(name: string, host: string, driver: string): string {
  return `
name: net
lans: { l: { subnet: 10.0.0.0/24, ipv6: "fd00::/64", vswitch: [p1] } }
hosts:
  client: { lan: l, on: p1, driver: netns }
  ${name}: { lan: l, on: ${host}, driver: ${driver}, ip: ${addresses[0]}, ipv6: "${addresses[1]}" }
`
}

const sh = (script: string): Promise<string> => inside(home, 'net/client', 'sh', '-ec', script)

for (const driver of testedDrivers)
  test(`a renamed machine announces its addresses, also from a new slice: ${driver}`, async (t) => {
    t.after(() => remove(home, 'net'))
    await apply(home, topology('first', 'p1', driver))
    for (const [name, host] of Object.entries({ second: 'p1', third: 'p2' })) {
      for (const address of addresses) await sh(`ping -c 1 -w 30 ${address}`)
      await apply(home, topology(name, host, driver))
      const { mac } =
        (await show(home, 'net')).entities.find((one) => one.name === name)?.nics[0] ?? assert.fail()
      // The client sends nothing meanwhile, so only an announcement can change its entries.
      for (const address of addresses)
        await until(
          `the MAC of ${address}`,
          () => sh(`ip ${address.includes(':') ? '-6' : '-4'} neigh show to ${address}`),
          (entry) => entry.includes(mac)
        )
    }
  })
