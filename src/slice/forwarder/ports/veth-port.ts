/** Connects a veth to the worker as a port. Its frames pass a TAP, but its state and its carrier are those of the veth. */
import { ignoring } from '#core/base/errors.ts'
import { dropReason } from '#frame/drops.ts'
import { isLinkUp, setLinkUp, unsentFrames } from '#syscalls/jails/rtnetlink.ts'
import { close } from '#syscalls/libc.ts'
import type { VethSource } from '../base/contract.ts'
import type { Arena, DescriptorWatcher, PortEvents } from '../base/port.ts'
import { TapPort } from './tap-port.ts'

export class VethPort extends TapPort {
  readonly source: VethSource
  readonly #events: PortEvents
  #hasCarrier: boolean
  /** Spares the question to the kernel. While the outer end is up, an event reports when the inner one goes down. */
  #isKnownUp = false

  constructor(source: VethSource, watcher: DescriptorWatcher, events: PortEvents) {
    super(source.fd, watcher, events)
    this.source = source
    this.#events = events
    // A failed worker may have left the carrier off.
    this.#hasCarrier = this.#isOuterUp() === true
    if (!this.#hasCarrier) this.setCarrier(true)
  }

  override send(arena: Arena, offset: number, length: number): boolean {
    if (this.isInterfaceUp()) return super.send(arena, offset, length)
    this.#events.dropped(dropReason['interface-down'])
    return false
  }

  override setCarrier(up: boolean): void {
    const { sockets, outer } = this.source
    this.#hasCarrier = up
    this.#isKnownUp = false
    ignoring(['ENODEV'], () => setLinkUp(sockets.route, outer.name, up))
  }

  /** An interface that the machine has moved to a namespace of its own counts as up. */
  override isInterfaceUp(): boolean {
    if (this.#isKnownUp) return true
    const { socket, index } = this.source.inner
    const isUp = isLinkUp(socket, index) ?? true
    this.#isKnownUp = isUp && this.#hasCarrier
    return isUp
  }

  /** Handles that the kernel has reported a change of the outer end. */
  handleChange(): void {
    this.#isKnownUp = false
    if (this.#isOuterUp() === null) this.#events.down('the veth device is gone')
  }

  override close(): void {
    super.close()
    close(this.source.inner.socket)
  }

  protected override readOverflows(): number {
    return unsentFrames(this.source.sockets.route, this.source.tap.index)
  }

  #isOuterUp(): boolean | null {
    return isLinkUp(this.source.sockets.route, this.source.outer.index)
  }
}
