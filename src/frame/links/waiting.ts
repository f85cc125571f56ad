/** The directions of links in whose queues frames wait. Other links cost the loop nothing. */
import type { LinkDirection } from './direction.ts'

export class WaitingLinks {
  readonly #links: LinkDirection[] = []
  /** Earliest deadline of the links. It can be too early, never too late. */
  deadlineMs: number = Infinity

  /** Call this after a link has got a frame or new settings. */
  update(link: LinkDirection): void {
    const { deadlineMs } = link
    if (deadlineMs === Infinity) return
    if (!link.isListed) this.#links.push(link)
    link.isListed = true
    if (deadlineMs < this.deadlineMs) this.deadlineMs = deadlineMs
  }

  advance(nowMs: number): void {
    if (nowMs < this.deadlineMs) return
    this.deadlineMs = Infinity
    const links = this.#links
    for (let index = links.length - 1; index >= 0; index--) {
      const link = links[index] as LinkDirection
      link.advance(nowMs)
      const { deadlineMs } = link
      if (deadlineMs < this.deadlineMs) this.deadlineMs = deadlineMs
      if (deadlineMs < Infinity) continue
      link.isListed = false
      links[index] = links.at(-1) as LinkDirection
      links.pop()
    }
  }
}
