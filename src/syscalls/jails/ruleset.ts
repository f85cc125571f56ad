/** Notices changes of nftables without another program. */
import { exchange, message, netlinkProtocol, valuesAt, words } from './netlink.ts'
import { check, close, libc } from '../libc.ts'

const AF_NETLINK = 16
const SOCK_RAW_CLOEXEC = 3 | 0o2000000
const NFT_MSG_GETGEN = (10 << 8) | 16
const NFTA_GEN_ID = 1

const socketCall = libc.func('int socket(int domain, int type, int protocol)')

/** Returns a number that changes with each change of the rules of this network namespace. Throws SyscallError. */
export function rulesetGeneration(): number {
  const socket = check(
    socketCall(AF_NETLINK, SOCK_RAW_CLOEXEC, netlinkProtocol.netfilter) as number,
    'socket'
  )
  try {
    const answers = exchange(socket, 'NFT_MSG_GETGEN', message(NFT_MSG_GETGEN, 0, words(0)))
    return answers.flatMap(({ body }) => valuesAt(body.subarray(4), NFTA_GEN_ID))[0]?.readUInt32BE() ?? 0
  } finally {
    close(socket)
  }
}
