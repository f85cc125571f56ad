import type { Mac } from '#core/base/ids.ts'
import type { PortSource } from '../forwarder/base/contract.ts'
import type { Port, PortEvents, DescriptorWatcher } from '../forwarder/base/port.ts'
import { openStreamPort } from '../forwarder/ports/stream-port.ts'
import { openTapPort } from '../forwarder/ports/tap-port.ts'
import { VethPort } from '../forwarder/ports/veth-port.ts'
import { openVhostPort } from './net-port.ts'

/** Opens a port of any kind and owns its descriptor. Throws SyscallError. */
export function openMachinePort(
  source: PortSource,
  mac: Mac,
  watcher: DescriptorWatcher,
  events: PortEvents
): Port {
  switch (source.kind) {
    case 'tap':
      return openTapPort(source.fd, watcher, events)
    case 'veth':
      return new VethPort(source, watcher, events)
    case 'vhost-user':
      return openVhostPort({ ...source, mac }, watcher, events)
    case 'stream':
      return openStreamPort(source, watcher, events)
  }
}
