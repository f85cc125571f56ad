/** Reserves the slots and names that a member has granted, until the records of the new hosts show them. */
import { type Chain, slotOf } from '../../admission/chain.ts'
import { isEphemeral, releasesSlot } from '../../admission/ephemeral.ts'
import type { PublicKey, WallTime } from '../../base/ids.ts'
import type { HostRecord } from '../record.ts'
import type { RecordSet } from '../set.ts'

/** Time for a new host to publish its record. After it, its name is free, and so is the slot of an ephemeral host. */
export const reservationMs: number = 10 * 60_000

interface Grant {
  readonly chain: Chain
  readonly name: string
  readonly until: number
}

export class JoinGrants {
  readonly #grants = new Map<PublicKey, Grant>()

  add(chain: Chain, name: string, now: WallTime): void {
    this.#grants.set(chain.subject, { chain, name, until: now + reservationMs })
  }

  /** Ends the grant of an ephemeral host that has left. Its record expires long before the reservation. */
  releaseIfLeft({ author, chain, body }: HostRecord): void {
    if (releasesSlot(chain, body)) this.#grants.delete(author)
  }

  /** Returns the chain that was granted to a host; null: none. */
  chainOf(host: PublicKey): Chain | null {
    return this.#grants.get(host)?.chain ?? null
  }

  /** Returns the granted slots of an invite, with the host in each. */
  slots(token: PublicKey, now: WallTime): ReadonlyMap<number, PublicKey> {
    const slots = new Map<number, PublicKey>()
    for (const [host, { chain, until }] of this.#grants) {
      const claim = slotOf(chain)
      if (until <= now && isEphemeral(chain)) this.#grants.delete(host)
      else if (claim?.token === token) slots.set(claim.slot, host)
    }
    return slots
  }

  /** Returns the names of all hosts but one: those of the members, and those that are reserved. */
  usedNames(
    set: RecordSet,
    members: Iterable<HostRecord>,
    except: PublicKey,
    now: WallTime
  ): ReadonlySet<string> {
    const names = new Set<string>()
    for (const { author, body } of members) if (author !== except && !body.left) names.add(body.name)
    for (const [host, { chain, name, until }] of this.#grants)
      if (host !== except && now < until && set.chainOf(host) === null && !set.isRevoked(chain))
        names.add(name)
    return names
  }
}
