/** Does `ip link set lo up` on a system without `ip`. */
import { call } from './libc.ts'

const AF_INET = 2
const SOCK_DGRAM = 2
const SOCK_CLOEXEC = 0x80000
const SIOCSIFFLAGS = 0x8914
const IFF_UP = 1
const ifreq = Buffer.alloc(40)
ifreq.write('lo')
ifreq.writeUInt16LE(IFF_UP, 16)
const socket = call('int socket(int, int, int)', AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0)
call('int ioctl(int, long, void *)', socket, SIOCSIFFLAGS, ifreq)
