/** Compares the kernel settings of the drivers. test/slow/systems/settings-steps.ts changes those of the host. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { giveRouterImage } from '../../images/router-image.ts'
import { differences, printSettings } from '../../support/kernel-settings.ts'
import { testedDrivers, vmDriver } from '../../support/drivers.ts'
import { apply, inside, meshOf, succeeded } from '../../support/world.ts'

const lab = await meshOf('home', 'other')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('home')
const other = lab.host('other')
await giveRouterImage(home.folder)

function topologyOf(driver: string, routerNics = '{ lan: a }'): string {
  return `name: ${driver}
driver: ${driver}
defaults: { image: router, on: home }
lans: { a: { subnet: 10.1.0.0/24, ipv6: 'fd01::/64' }, b: { subnet: 10.2.0.0/24 } }
hosts: { h: { nics: [{ lan: a }, { lan: b }] } }
routers: { r: { nics: [${routerNics}] } }`
}

const read = (target: string): Promise<string> => inside(home, target, 'sh', '-c', printSettings)

/** Returns the differences that a text of `plan` or `doctor` announces. */
function announcedIn(text: string): string[] {
  return Array.from(
    text.matchAll(/netns machines get net\.(\S+)=(\S+) instead of (\w+)/g),
    ([, name = '', value, wanted]) => `${name.replaceAll('.', '/')}: ${value}, ${wanted}`
  )
}

const input = 'name: far\ndriver: netns\nlans: { a: {} }\nhosts: { h: { lan: a, on: home } }'
const announced = announcedIn(succeeded(await other.runViolin(['plan', '--json', '-'], { input })).stdout)

test('the drivers differ only in the settings that `plan` and `doctor` name', async () => {
  for (const driver of testedDrivers) await apply(home, topologyOf(driver))
  for (const name of ['h', 'r'])
    assert.deepEqual(differences(await read(`netns/${name}`), await read(`${vmDriver}/${name}`)), announced)
  assert.deepEqual(announcedIn((await home.runViolin(['doctor', '--json'])).stdout), announced)
})

test('a running router keeps the settings of its user when it gets a vNIC', async () => {
  const policy = '/proc/sys/net/ipv4/fib_multipath_hash_policy'
  for (const driver of testedDrivers) {
    await inside(home, `${driver}/r`, 'sh', '-c', `echo 2 >${policy}`)
    await apply(home, topologyOf(driver, '{ lan: a }, { lan: b }'))
    const redirects = '/proc/sys/net/ipv4/conf/eth1/send_redirects'
    assert.equal(await inside(home, `${driver}/r`, 'cat', policy, redirects), '2\n0')
  }
  assert.deepEqual(differences(await read('netns/r'), await read(`${vmDriver}/r`)), announced)
})
