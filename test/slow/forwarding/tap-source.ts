import type { OpenPort } from '#slice/forwarder/ports/ports.ts'
import { openTapPort } from '#slice/forwarder/ports/tap-port.ts'

/** Opens the ports of a worker that has only TAPs. */
export const openTapSource: OpenPort = (source, _mac, watcher, events) => {
  if (source.kind !== 'tap') throw new Error(`this worker has no ports of kind ${source.kind}`)
  return openTapPort(source.fd, watcher, events)
}
