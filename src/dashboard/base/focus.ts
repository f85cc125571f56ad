/** Keeps the focus near an action that removes its own button. The browser would drop the focus to the start of the page. */

const focusable = 'button, select, input, [tabindex="0"]'

/** The focused element and its ancestors; a removed element no longer has these. */
let path: readonly Element[] = []
let wanted: string | null = null

/** Names the element that gets the focus if the current action removes the focused one. The element may appear later. */
export function focusNext(selector: string): void {
  wanted = selector
}

export function keepFocus(): void {
  const remember = (): void => {
    const chain: Element[] = []
    for (let one = document.activeElement; one?.matches('.page *') === true; one = one.parentElement)
      chain.push(one)
    // The keys of the map act on the focused node, so no other node may inherit its focus.
    path = chain.some((one) => one.matches('.frame, .menu')) ? [] : chain
  }
  const forget = (): void => {
    path = []
    wanted = null
  }
  addEventListener('focusin', remember, true)
  addEventListener('click', remember, true)
  addEventListener('pointerdown', forget, true)
  addEventListener('keydown', ({ key }) => (key === 'Escape' ? forget() : (wanted = null)), true)
  new MutationObserver(restore).observe(document.body, { childList: true, subtree: true })
}

function restore(): void {
  if (path[0]?.isConnected !== false || document.activeElement !== document.body) return
  const selector = wanted ?? focusable
  const areas = wanted === null ? path.filter(({ isConnected }) => isConnected) : [document.body]
  for (const area of areas)
    for (const element of area.querySelectorAll<HTMLElement>(selector)) {
      element.focus()
      if (document.activeElement !== element) continue
      wanted = null
      return
    }
}
