import { useEffect, useRef } from 'preact/hooks'

/** Focuses an element when a change of `state` has removed the focused one. */
export function useFocusAfter(state: unknown, selector: string): void {
  const former = useRef(state)
  useEffect(() => {
    if (former.current !== state && document.activeElement === document.body) focusOn(selector)
    former.current = state
  }, [state])
}

export function focusOn(selector: string): void {
  document.querySelector<HTMLElement>(selector)?.focus()
}
