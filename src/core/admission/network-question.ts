/**
 * Before a new host redeems an invite, it asks the member whether it can also join the private network. The member answers
 * with a refusal of the join protocol, or with the subnets, which the host compares with its own routes.
 */
import {
  decodeCbor,
  encodeCbor,
  readBytes,
  readInteger,
  readList,
  readName,
  readOptional,
  readText,
  unlessMalformed
} from '../base/cbor.ts'
import { hex, unhex } from '../base/derive.ts'
import { errorFrom, type ViolinError } from '../base/errors.ts'
import { decodeJoinAnswer, maxJoinBytes } from './join.ts'
import { networkIdBytes } from './network-invite.ts'

/** Format number of the question and its answer in the join protocol. */
const format = 6
const maxAddressLength = 64

export interface NetworkQuestion {
  /** The request for a slot, which proves that the host has a valid invite. The question takes no slot. */
  readonly joinRequest: Uint8Array
  /** The start of the network's id; undefined: the only network that the host can join. */
  readonly invitedTo: string | undefined
  /** The address that the host wants, as the user typed it; undefined: the next free one. */
  readonly ip: string | undefined
}

export interface NetworkSubnets {
  readonly name: string
  readonly subnet?: string
  readonly ipv6?: string
}

export function encodeNetworkQuestion({ joinRequest, invitedTo, ip }: NetworkQuestion): Uint8Array {
  const network = invitedTo === undefined ? null : unhex(invitedTo)
  return encodeCbor([format, joinRequest, network, ip?.slice(0, maxAddressLength) ?? null])
}

/** Returns null for another request of the join protocol. */
export function decodeNetworkQuestion(bytes: Uint8Array): NetworkQuestion | null {
  return unlessMalformed(() => {
    const wire = readList(decodeCbor(bytes, maxJoinBytes), 'question', 4, 4)
    readInteger(wire[0], 'format', format, format)
    return {
      joinRequest: readBytes(wire[1], 'request', 1, maxJoinBytes),
      invitedTo: readOptional(wire[2], (id) => hex(readBytes(id, 'network', networkIdBytes, networkIdBytes))),
      ip: readOptional(wire[3], readAddress)
    }
  })
}

/** `network` is null if this member does not have its records. */
export function encodeNetworkAnswer(network: NetworkSubnets | null): Uint8Array {
  return encodeCbor([format, network?.name ?? null, network?.subnet ?? null, network?.ipv6 ?? null])
}

/** Returns the subnets, or the refusal; null: the member does not know the network, or the question. */
export function decodeNetworkAnswer(bytes: Uint8Array): NetworkSubnets | ViolinError | null {
  const fields = unlessMalformed(() => {
    const wire = readList(decodeCbor(bytes, maxJoinBytes), 'answer', 4, 4)
    readInteger(wire[0], 'format', format, format)
    return {
      name: readOptional(wire[1], (name) => readName(name, 'name')),
      subnet: readOptional(wire[2], readAddress),
      ipv6: readOptional(wire[3], readAddress)
    }
  })
  if (fields === null) {
    const answer = decodeJoinAnswer(bytes)
    return answer.kind === 'refused' ? errorFrom(answer.error) : null
  }
  const { name, subnet, ipv6 } = fields
  if (name === undefined) return null
  return { name, ...(subnet !== undefined && { subnet }), ...(ipv6 !== undefined && { ipv6 }) }
}

function readAddress(value: unknown): string {
  return readText(value, 'address', maxAddressLength)
}
