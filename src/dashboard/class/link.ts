/** Gives a new tab the link of an open one. No storage outlasts the tabs, because students share computers. */
import { openLink } from '../state/api.ts'

const storedLink = 'violin-link'

export function openOrBorrowLink(): void {
  if (location.hash.length > 1) sessionStorage.setItem(storedLink, location.hash.slice(1))
  openLink()
  const token = sessionStorage.getItem(storedLink)
  const tabs = new BroadcastChannel(storedLink)
  const send = tabs.postMessage.bind(tabs)
  // Null asks for a token.
  tabs.addEventListener('message', ({ data }: MessageEvent<string | null>) => {
    if (token !== null && data === null) send(token)
    if (token !== null || data === null) return
    tabs.close()
    location.replace(`/#${data}`)
  })
  if (token === null) send(null)
}
