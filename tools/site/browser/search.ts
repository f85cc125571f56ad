/** The search of the site, in the browser. A page from a file cannot fetch, so a script brings the texts. */
import MiniSearch from 'minisearch'
import type { Section } from './section.ts'

const maxResults = 20
const excerptLength = { before: 60, after: 160 }

const top = document.documentElement.dataset['top'] ?? ''
const field = document.querySelector('input') as HTMLInputElement
const results = document.querySelector('#results') as HTMLElement
let index: Promise<MiniSearch<Section>> | undefined

async function loadIndex(): Promise<MiniSearch<Section>> {
  const script = Object.assign(document.createElement('script'), { src: `${top}sections.js` })
  document.head.append(script)
  await new Promise((resolve) => script.addEventListener('load', resolve))
  const { sections } = globalThis as unknown as { sections: readonly Section[] }
  const search = new MiniSearch<Section>({
    fields: ['page', 'heading', 'text'],
    storeFields: ['address', 'page', 'heading', 'text'],
    searchOptions: {
      boost: { heading: 4, page: 2 },
      prefix: true,
      combineWith: 'AND',
      // Users look for tutorials and guides first.
      boostDocument: (_id, _term, stored) =>
        /^docs\/(guides|tutorials)\//.test(String(stored?.['address'])) ? 2 : 1
    }
  })
  search.addAll(sections.map((section, id) => ({ ...section, id })))
  return search
}

/** Returns the whole words around the first occurrence of a term. */
function excerptOf(text: string, term: string): string {
  const at = text.toLowerCase().indexOf(term)
  const start = text.lastIndexOf(' ', at - excerptLength.before) + 1
  const end = text.indexOf(' ', at + excerptLength.after)
  return (start > 0 ? '… ' : '') + (end < 0 ? text.slice(start) : `${text.slice(start, end)} …`)
}

function linkTo({ address, page, heading, text }: Section, terms: readonly string[]): HTMLElement {
  const link = Object.assign(document.createElement('a'), { href: top + address })
  const title = document.createElement('b')
  title.textContent = heading === page ? page : `${page} › ${heading}`
  link.append(title, excerptOf(text, terms[0] ?? ''))
  return link
}

async function showResults(): Promise<void> {
  const found = (await (index ??= loadIndex())).search(field.value).slice(0, maxResults)
  const links = found.map((result) => linkTo(result as unknown as Section, result.terms))
  results.replaceChildren(...(links.length > 0 ? links : ['Nothing was found.']))
  results.hidden = field.value.trim() === ''
}

function hideResults(): void {
  field.value = ''
  results.hidden = true
}

field.addEventListener('input', () => void showResults())
field.addEventListener('keydown', ({ key }) => key === 'Enter' && results.querySelector('a')?.click())
results.addEventListener('click', hideResults)
document.addEventListener('keydown', (event) => {
  if (event.key === 'Escape') hideResults()
  if (event.key !== '/' || document.activeElement === field) return
  event.preventDefault()
  field.focus()
})
