/**
 * Creates network namespaces, and sockets and TAPs in them, for root and for ordinary users. Root enters a namespace itself,
 * which is faster, and needs neither compiled code nor a user namespace. The caller closes the descriptors that it gets.
 * All functions throw SyscallError.
 */
import { close, prepareDescriptor } from '../libc.ts'
import { inNetworkNamespaceFd, newNetworkNamespace } from '../netns.ts'
import { openSocket } from '../sockets/socket.ts'
import { createTap, type InterfaceSettings, openTap, type TapOptions } from '../tap.ts'
import { createNetwork, openIpSocket, openNetlinkSocket, openTunDevice } from './enter.ts'
import { openOwnNetlinkSocket } from './netlink.ts'
import { configureLink } from './rtnetlink.ts'

type TapSettings = TapOptions & Required<Pick<InterfaceSettings, 'mac' | 'mtu' | 'txQueueLength'>>

const isRoot = process.getuid?.() === 0

/** Returns a new network namespace that this process can configure, and no jail can. */
export function createOwnNetwork(): number {
  return isRoot ? newNetworkNamespace() : createNetwork()
}

export function openSocketIn(network: number, protocol: 'tcp' | 'udp', ipv6: boolean): number {
  return isRoot
    ? inNetworkNamespaceFd(network, () => openSocket(protocol, ipv6))
    : openIpSocket(network, protocol, ipv6)
}

export function openRouteSocketIn(network: number): number {
  return isRoot
    ? inNetworkNamespaceFd(network, () => openOwnNetlinkSocket('route'))
    : openNetlinkSocket(network)
}

/** Creates a TAP whose interface is down. */
export function openTapIn(network: number, name: string, settings: TapSettings): number {
  using descriptors = new DisposableStack()
  const socket = descriptors.adopt(openRouteSocketIn(network), close)
  const tap = isRoot
    ? inNetworkNamespaceFd(network, () => openTap(name, settings))
    : createTap(openTunDevice(network), name, settings)
  return prepareDescriptor(tap, () => configureLink(socket, name, settings))
}
