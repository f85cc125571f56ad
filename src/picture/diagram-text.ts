/** Writes the entities and their vLANs as Mermaid or DOT, for documents. */
import type { Show } from '#api/results.ts'

/** Names may be words of these languages, so nodes have numbers. */
function numbersOf({ lans, entities }: Show): ReadonlyMap<object, string> {
  const numbers = new Map<object, string>()
  for (const [index, lan] of lans.entries()) numbers.set(lan, `l${index}`)
  for (const [index, entity] of entities.entries()) numbers.set(entity, `e${index}`)
  return numbers
}

export function mermaidOf(show: Show): string {
  const id = numbersOf(show)
  const label = (text: string): string =>
    `"${text.replaceAll(/["#&<>`]/g, (one) => `#${one.charCodeAt(0)};`)}"`
  return [
    'graph TD',
    ...show.lans.map((lan) => `  ${id.get(lan)}([${label([lan.name, lan.subnet ?? ''].join(' ').trim())}])`),
    ...show.entities.map((entity) => {
      const [open, close] = entity.kind === 'router' ? ['{{', '}}'] : ['[', ']']
      return `  ${id.get(entity)}${open}${label(entity.name)}${close}`
    }),
    ...linksOf(show, id).map(({ from, to, address }) =>
      address === '' ? `  ${from} --- ${to}` : `  ${from} ---|${label(address)}| ${to}`
    ),
    ''
  ].join('\n')
}

export function dotOf(show: Show): string {
  const id = numbersOf(show)
  const quote = (text: string): string => `"${text.replaceAll('\\', '\\\\').replaceAll('"', '\\"')}"`
  return [
    `graph ${quote(show.name)} {`,
    '  node [shape=box, fontname="sans-serif"]; edge [fontname="sans-serif", fontsize=10];',
    ...show.lans.map(
      (lan) =>
        `  ${id.get(lan)} [shape=ellipse, label=${quote([lan.name, lan.subnet ?? ''].join(' ').trim())}];`
    ),
    ...show.entities.map((entity) => {
      const shape = entity.kind === 'router' ? 'shape=hexagon, ' : ''
      return `  ${id.get(entity)} [${shape}label=${quote(entity.name)}];`
    }),
    ...linksOf(show, id).map(({ from, to, address }) => `  ${from} -- ${to} [label=${quote(address)}];`),
    '}',
    ''
  ].join('\n')
}

interface Link {
  readonly from: string
  readonly to: string
  readonly address: string
}

function linksOf({ lans, entities }: Show, id: ReadonlyMap<object, string>): Link[] {
  const byName = new Map(lans.map((lan) => [lan.name, lan]))
  return entities.flatMap((entity) =>
    entity.nics.flatMap(({ lan: name, ips }) => {
      const lan = byName.get(name)
      const from = id.get(entity)
      const to = lan === undefined ? undefined : id.get(lan)
      return from === undefined || to === undefined
        ? []
        : [{ from, to, address: ips[0]?.split('/')[0] ?? '' }]
    })
  )
}
