/** Makes a member an admin. An admin signs the new chain and sends it to the member over the join protocol. */
import { decodeCbor, encodeCbor, readBytes, readList, unlessMalformed } from '../base/cbor.ts'
import { ViolinError } from '../base/errors.ts'
import type { Crypto, Signer } from '../base/ids.ts'
import {
  type Chain,
  isInvalidChain,
  isPermanent,
  issueRenewedChain,
  maxChainBytes,
  maxPathLinks,
  verifyChain
} from './chain.ts'
import { never } from './never.ts'

/** Format number in the join protocol. */
const format = 4
/** Links below an admin: an invite, the host that it admits, and that host's owner key. */
const linksOfInvite = 3

/** Issues the chain of a new admin. Throws ViolinError `refused`. */
export function issueAdminChain(admin: Chain, signer: Signer, member: Chain, crypto: Crypto): Chain {
  if (!isPermanent(admin))
    throw new ViolinError(
      'refused',
      'the membership of this host expires, and so would that of a new admin',
      'see `violin doctor`'
    )
  if (admin.path.length + 1 + linksOfInvite > maxPathLinks)
    throw new ViolinError(
      'refused',
      'this host is too many admins away from the root key',
      'run this on a more senior admin, or restore the recovery file of the founding host'
    )
  return issueRenewedChain(admin, signer, member, { role: 'admin', notAfter: never }, crypto)
}

export function encodePromotion(chain: Chain): Uint8Array {
  return encodeCbor([format, chain.bytes])
}

/** Returns the chain in a request of the join protocol; null: it is another request. */
export function decodePromotion(bytes: Uint8Array): Uint8Array | null {
  return unlessMalformed(() => {
    const wire = readList(decodeCbor(bytes, maxChainBytes + 64), 'promotion', 2, 2)
    return wire[0] === format ? readBytes(wire[1], 'chain', 1, maxChainBytes) : null
  })
}

/** Returns the offered chain if it makes this host a permanent admin, which it is not yet; null: it does not. */
export function verifyPromotion(own: Chain, offered: Uint8Array, crypto: Crypto): Chain | null {
  const chain = verifyChain(offered, own.root, crypto)
  if (isInvalidChain(chain) || chain.kind !== 'host' || chain.subject !== own.subject) return null
  return isPermanentAdmin(chain) && !isPermanentAdmin(own) ? chain : null
}

/** Returns whether a host is an admin that depends on no other. */
export function isPermanentAdmin(chain: Chain): boolean {
  return chain.role === 'admin' && isPermanent(chain)
}
