/** The body of a role handover: the grants of revoked keys that stay in force in one VIOLIN. */
import { keyBytes } from '../../admission/host-id.ts'
import { readKey } from '../../admission/link.ts'
import { readBytes, readList, readMap } from '../../base/cbor.ts'
import { hex, unhex } from '../../base/derive.ts'
import type { PublicKey, ViolinId } from '../../base/ids.ts'
import { type GrantTerms, grantFields, grantTermsFromWire, maxGrants } from './sharing-body.ts'

/** Grants in one handover, so that it fits in a record with the longest chain. */
export const maxHandoverGrants = 512

export interface RoleHandoverBody {
  readonly violin: ViolinId
  /** Keys that have no rights in the VIOLIN any more. */
  readonly keys: readonly PublicKey[]
  /** The only grants of these keys that count. */
  readonly grants: readonly GrantTerms[]
}

export function roleHandoverToWire({ violin, keys, grants }: RoleHandoverBody): unknown {
  return { violin: unhex(violin), keys: keys.map(keyBytes), grants: grants.map(grantFields) }
}

/** Reverses {@link roleHandoverToWire}. Throws MalformedDataError. */
export function roleHandoverFromWire(value: unknown): RoleHandoverBody {
  const wire = readMap(value, 'role handover', ['violin', 'keys', 'grants'])
  return {
    violin: hex(readBytes(wire.violin, 'violin', 32, 32)) as ViolinId,
    keys: readList(wire.keys, 'keys', 1, maxGrants).map((key) => readKey(key, 'key')),
    grants: readList(wire.grants, 'grants', 0, maxHandoverGrants).map((grant) =>
      grantTermsFromWire(readList(grant, 'grant', 4, 4))
    )
  }
}
