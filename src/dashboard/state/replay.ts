/** Moves through the stored events, by single steps or as a replay. */
import { useEffect, useRef, useState } from 'preact/hooks'
import type { Moment } from './history.ts'
import { describeMoment } from './story.ts'

/** Pause between two events of a replay. */
const replayStepMs = 1_400

export interface Past {
  /** The shown event; null: the present. */
  readonly past: Moment | null
  readonly choose: (moment: Moment | null) => void
  readonly replay: () => void
  /** Handlers by key. */
  readonly keys: Readonly<Record<string, () => void>>
}

export function usePast(moments: readonly Moment[]): Past {
  const [past, setPast] = useState<Moment | null>(null)
  const { start, stop } = useReplay(moments, setPast)
  const choose = (moment: Moment | null): void => {
    stop()
    setPast(moment)
  }
  return {
    past,
    choose,
    replay: start,
    keys: {
      '[': () => choose(neighbour(moments, past, -1)),
      ']': () => choose(neighbour(moments, past, 1)),
      l: () => choose(null)
    }
  }
}

/** Returns the previous or next event; null: the present. */
function neighbour(moments: readonly Moment[], past: Moment | null, by: number): Moment | null {
  const shown = moments.filter((moment) => describeMoment(moment) !== null)
  const index = past === null ? shown.length : shown.indexOf(past)
  return shown[Math.max(0, index + by)] ?? null
}

function useReplay(
  moments: readonly Moment[],
  show: (moment: Moment | null) => void
): { readonly start: () => void; readonly stop: () => void } {
  const timer = useRef(0)
  const stop = (): void => clearInterval(timer.current)
  useEffect(() => stop, [])
  return {
    stop,
    start: () => {
      stop()
      const queue = moments.filter((moment) => describeMoment(moment) !== null)
      const next = (): void => {
        const moment = queue.shift() ?? null
        show(moment)
        if (moment === null) stop()
      }
      next()
      timer.current = setInterval(next, replayStepMs) as unknown as number
    }
  }
}
