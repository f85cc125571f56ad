/** As in Docker, a service knows another one only on the vLANs that they share, and at its address there. Pure. */
import { withoutPrefixLength } from '../layout/addresses.ts'
import { aliasesOf } from '../spec/aliases.ts'
import { isService } from '../spec/service-words.ts'
import type { Spec, SpecEntity } from '../spec/spec.ts'

interface NameRow {
  readonly name: string
  readonly ip: string
}

/** A name of the machine `entity` on one of its vLANs. */
export interface ServiceName extends NameRow {
  readonly entity: string
  readonly lan: string
}

/** Aliases are last, so that an address resolves to the name of its machine. */
export function serviceNamesOf({ entities }: Spec): ServiceName[] {
  const services = entities.filter(isService)
  return [
    ...services.flatMap((service) => rowsOf(service, service.name)),
    ...services.flatMap((service) => aliasesOf(service).flatMap((alias) => rowsOf(service, alias)))
  ]
}

function rowsOf({ name: entity, nics, container }: SpecEntity, name: string): ServiceName[] {
  const places = container?.service?.localAliases?.filter((row) => row.startsWith(`${name}=`)) ?? []
  return nics
    .filter(({ lan }) => places.length === 0 || places.includes(`${name}=${lan}`))
    .flatMap(({ lan, ips }) => ips.map((ip) => ({ name, ip: withoutPrefixLength(ip), entity, lan })))
}

/** Returns the rows for a service on these vLANs. `others`: those for any machine there. */
export function withServiceNames(
  others: readonly NameRow[],
  serviceNames: readonly ServiceName[],
  lans: readonly string[]
): NameRow[] {
  const known = serviceNames.filter(({ lan }) => lans.includes(lan))
  const rows = [...Map.groupBy(known, ({ name, entity }) => `${name} ${entity}`).values()].flatMap((own) => {
    const first = lans.find((lan) => own.some((row) => row.lan === lan))
    return own.filter(({ lan }) => lan === first).map(({ name, ip }) => ({ name, ip }))
  })
  const ofServices = new Set(serviceNames.map(({ name }) => name))
  return [...rows, ...others.filter(({ name }) => !ofServices.has(name))]
}
