/** Decides which vLANs are wires: they pass every frame from one end to the other, without a vSwitch. Pure. */
import { entitiesOn } from '../spec/lan-index.ts'
import { maxCableEnds, type Spec, type SpecLan } from '../spec/spec.ts'
import { delaysOf, type EndDelays, noDelays } from './delays.ts'

/** A vNIC on a wire, with the delays towards which the path between two hosts counts. */
export interface WireEnd extends EndDelays {
  readonly entity: string
  readonly nic: string
}

/** Returns whether a vLAN is a cable or a hub with at most two vNICs. The hub of a private network keeps its vSwitch, because members come and go. */
export function canBeWire(spec: Spec, { name, cable, switching }: SpecLan): boolean {
  if (cable !== true && (switching !== 'hub' || spec.admit !== undefined)) return false
  const nics = entitiesOn(spec.entities, name).flatMap((entity) => entity.nics)
  return nics.filter(({ lan }) => lan === name).length <= maxCableEnds
}

/** Returns the ends of a wire. On a hub, the path adds to the delays, as on other vLANs. */
export function endsOf(spec: Spec, { name, cable }: SpecLan): WireEnd[] {
  return entitiesOn(spec.entities, name).flatMap((entity) =>
    entity.nics
      .filter(({ lan }) => lan === name)
      .map((nic) => ({
        entity: entity.name,
        nic: nic.name,
        ...(cable === true ? delaysOf(nic.link) : noDelays)
      }))
  )
}
