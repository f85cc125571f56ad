/** The directions of links in whose queues frames wait. Other links cost the loop nothing. */
import type { LinkDirection } from '#frame/links/direction.ts'

export class WaitingLinks {
  readonly #links = new Set<LinkDirection>()
  /** Earliest deadline of the links. It can be too early, never too late. */
  deadlineMs = Infinity

  /** Call this after a link has got a frame or new settings. */
  update(link: LinkDirection): void {
    const { deadlineMs } = link
    if (deadlineMs === Infinity) return
    this.#links.add(link)
    this.deadlineMs = Math.min(this.deadlineMs, deadlineMs)
  }

  advance(nowMs: number): void {
    if (nowMs < this.deadlineMs) return
    this.deadlineMs = Infinity
    for (const link of this.#links) {
      link.advance(nowMs)
      const { deadlineMs } = link
      if (deadlineMs === Infinity) this.#links.delete(link)
      else this.deadlineMs = Math.min(this.deadlineMs, deadlineMs)
    }
  }
}
