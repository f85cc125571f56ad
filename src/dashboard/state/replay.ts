/** Moves through the events whose state is known, by single steps or as a replay. */
import { useEffect, useRef, useState } from 'preact/hooks'
import type { ShownEvent } from './events.ts'
import type { Moment } from './history.ts'

/** Pause between two events of a replay. */
const replayStepMs = 1_400

export interface Past {
  /** Null: the present. */
  readonly chosen: ShownEvent | null
  /** The state of the chosen event. */
  readonly past: Moment | null
  readonly choose: (event: ShownEvent | null) => void
  /** Null: no event has a known state. */
  readonly replay: (() => void) | null
  /** Handlers by key. */
  readonly keys: Readonly<Record<string, () => void>>
}

export function usePast(events: readonly ShownEvent[]): Past {
  const [chosen, setChosen] = useState<ShownEvent | null>(null)
  const known = events.filter(({ moment }) => moment !== null)
  const timer = useRef(0)
  const stop = (): void => clearInterval(timer.current)
  useEffect(() => stop, [])
  const choose = (event: ShownEvent | null): void => {
    stop()
    setChosen(event)
  }
  const replay = (): void => {
    stop()
    const queue = known.filter(({ moment }, index) => moment !== known[index - 1]?.moment)
    const next = (): void => {
      const event = queue.shift() ?? null
      setChosen(event)
      if (event === null) stop()
    }
    next()
    timer.current = setInterval(next, replayStepMs) as unknown as number
  }
  return {
    chosen,
    past: chosen?.moment ?? null,
    choose,
    replay: known.length === 0 ? null : replay,
    keys: {
      '[': () => choose(neighbour(known, chosen, -1)),
      ']': () => choose(neighbour(known, chosen, 1)),
      l: () => choose(null)
    }
  }
}

/** Returns the previous or next event; null: the present. */
function neighbour(events: readonly ShownEvent[], chosen: ShownEvent | null, by: number): ShownEvent | null {
  const index = chosen === null ? events.length : events.findIndex(({ id }) => id === chosen.id)
  return events[Math.max(0, index + by)] ?? null
}
