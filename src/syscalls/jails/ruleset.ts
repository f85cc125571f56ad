/** Notices changes of nftables without another program. */
import { exchange, message, openOwnNetlinkSocket, valuesAt, words } from './netlink.ts'
import { close } from '../libc.ts'

const NFT_MSG_GETGEN = (10 << 8) | 16
const NFTA_GEN_ID = 1

/** Returns a number that changes with each change of the rules of this network namespace. Throws SyscallError. */
export function rulesetGeneration(): number {
  const socket = openOwnNetlinkSocket('netfilter')
  try {
    const answers = exchange(socket, 'NFT_MSG_GETGEN', message(NFT_MSG_GETGEN, 0, words(0)))
    return answers.flatMap(({ body }) => valuesAt(body.subarray(4), NFTA_GEN_ID))[0]?.readUInt32BE() ?? 0
  } finally {
    close(socket)
  }
}
