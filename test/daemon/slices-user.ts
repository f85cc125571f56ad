/** Runs slices as an unprivileged user, and prints the results as JSON. Argument: an empty folder of that user. */
import { join } from 'node:path'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { silentLog } from '#core/base/log.ts'
import { Slices } from '#daemon/slices/slices.ts'
import type { EntityStatus } from '#slice/status.ts'
import { specEntity } from '../core/topologies.ts'

const folder = process.argv[2] as string
const self = '12D3KooWSelf' as HostId
const violin = 'c3'.repeat(32) as ViolinId
const failed = Promise.withResolvers<EntityStatus>()
const slices = new Slices({
  folder: join(folder, 'slices'),
  self,
  ports: { first: 24_790, last: 24_889 },
  images: folder,
  generation: 1,
  log: silentLog,
  onEvent: (event) => {
    if (event.kind !== 'slice' || event.event.kind !== 'entity') return
    if (event.event.entity.state === 'failed') failed.resolve(event.event.entity)
  }
})
const slice = await slices.ensure(violin)
try {
  const nics = [{ name: 'eth0', lan: 'lan1', ips: ['192.168.5.1/24'] }]
  const entity = { ...specEntity('a', { memoryMiB: 16, nics, hosts: [self] }), claim: 1 }
  const lans = [{ name: 'lan1', subnet: '192.168.5.0/24', hosts: [self] }]
  await slice.configure({ name: 'demo', version: 1, lans, entities: [entity], names: [], peers: [] })
  const { reason } = await failed.promise
  const { port } = await slice.call('status', {})
  process.stdout.write(JSON.stringify({ user: slice.user, port, reason }))
} finally {
  await slices.remove(violin)
}
