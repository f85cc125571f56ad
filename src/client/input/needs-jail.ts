/** Refuses early what the placement would refuse for each student. */
import type { Service } from '#api/contract.ts'
import { ViolinError } from '#core/base/errors.ts'

/** Throws ViolinError `no-placement` if all hosts run their machines without the jail that `subject` needs. */
export async function assertMeshHasJails(service: Pick<Service, 'hosts'>, subject: string): Promise<void> {
  const hosts = (await service.hosts({})).filter(
    ({ state, hasNotStarted }) => state !== 'left' && !hasNotStarted
  )
  if (hosts.length === 0 || hosts.some(({ withoutJail }) => withoutJail !== true)) return
  throw new ViolinError(
    'no-placement',
    `${subject} needs a jail, and no host of this mesh can create one`,
    'add such a host, or run `violin doctor` to see what this one lacks'
  )
}
