/** What a host with the setting `withoutJail` can run. Pure. */
import { realKernelRemedy } from '../base/host-remedies.ts'
import { driverTraits } from '../spec/drivers.ts'
import type { SpecEntity, TopologyEntity } from '../spec/spec.ts'

/** The parts of a resolved or unresolved entity that can need a jail. */
export type JailNeeds = Pick<SpecEntity, 'driver' | 'keptSince' | 'shared' | 'snapshotSeconds'> &
  Pick<TopologyEntity, 'keep'>

/** Adds the setting to the remedy for missing jails. Not on an emulated kernel, where User-Mode Linux fails too. */
export function offerWithoutJail(jailRemedy: string): string {
  if (jailRemedy === realKernelRemedy) return jailRemedy
  return `${jailRemedy}; or run \`uml\` machines without a jail: violin settings set withoutJail true`
}

/** Returns the setting of an entity that needs a jail; null: the entity can run without one. */
export function needOfJail(entity: JailNeeds): string | null {
  if (driverTraits[entity.driver].needsJail) return `the driver ${entity.driver}`
  if (entity.keep !== undefined || entity.keptSince !== undefined) return '`keep:`'
  if (entity.shared !== undefined && entity.shared.length > 0) return '`shared:`'
  return entity.snapshotSeconds === undefined ? null : '`snapshot:`'
}
