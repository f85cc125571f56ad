/** The fields that commands print with `--json`, on which programs rely. */
import type { Show } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'

/** The form of a JSON value: its type names, or the forms of an object's fields or a list's items. */
export type Shape = readonly string[] | { readonly fields: Shapes } | { readonly items: Shape }
export type Shapes = { readonly [name: string]: Shape }

/** Returns the form of a value. The items of a list share one form with the fields of all of them. */
export function shapeOf(value: unknown): Shape {
  if (Array.isArray(value)) return { items: value.map(shapeOf).reduce(merged, []) }
  if (value === null || typeof value !== 'object') return [value === null ? 'null' : typeof value]
  return { fields: Object.fromEntries(Object.entries(value).map(([name, field]) => [name, shapeOf(field)])) }
}

function merged(a: Shape, b: Shape): Shape {
  if ('fields' in a && 'fields' in b) {
    const names = [...new Set([...Object.keys(a.fields), ...Object.keys(b.fields)])]
    return {
      fields: Object.fromEntries(
        names.map((name) => [name, merged(a.fields[name] ?? [], b.fields[name] ?? [])])
      )
    }
  }
  if ('items' in a && 'items' in b) return { items: merged(a.items, b.items) }
  if (Array.isArray(a) && Array.isArray(b)) return [...new Set([...a, ...b])]
  // The value is null or missing in some items.
  return Array.isArray(a) ? b : a
}

/** Returns the places at which `today` lacks a field of `released` or has another type. */
export function breaks(released: Shape, today: Shape | undefined, place: string): string[] {
  if (today === undefined) return [`${place} is missing`]
  if (Array.isArray(released)) {
    const types = released.filter((type) => type !== 'null')
    const isEmpty = types.length === 0 || (Array.isArray(today) && today.every((type) => type === 'null'))
    const isSame = Array.isArray(today) && today.some((type) => types.includes(type))
    return isEmpty || isSame ? [] : [`${place} is no ${types.join(' or ')}`]
  }
  if ('items' in released)
    return 'items' in today ? breaks(released.items, today.items, `${place}[]`) : nullOr(today, place, 'list')
  if (!('fields' in released)) return []
  if (!('fields' in today)) return nullOr(today, place, 'object')
  return Object.entries(released.fields).flatMap(([name, field]) =>
    breaks(field, today.fields[name], `${place}.${name}`)
  )
}

/** An empty list or a null value shows nothing about the form, and breaks none. */
function nullOr(today: Shape, place: string, type: string): string[] {
  const isUnknown = Array.isArray(today) && today.every((one) => one === 'null')
  return isUnknown ? [] : [`${place} is no ${type}`]
}

const topology = `
name: net
driver: netns
lans: { lan1: { subnet: 10.0.1.0/24 }, lan2: { subnet: 10.0.2.0/24 } }
hosts: { a: { lan: lan1, on: h1 }, b: { lan: lan2, on: h2 } }
routers: { r: { nics: [{ lan: lan1 }, { lan: lan2 }] } }
jetways: { out: { lan: lan1, on: h1, mode: nat } }
`

/** Runs commands with `--json` on two hosts of a mesh, and returns the form of each output. */
export async function playCommands(h1: LabHost, h2: LabHost): Promise<Shapes> {
  const shapes: Record<string, Shape> = {}
  const play = async (host: LabHost, name: string, args: readonly string[], input = ''): Promise<void> => {
    const { status, stdout, stderr } = await host.runViolin([...name.split(' '), ...args, '--json'], {
      input
    })
    if (status !== 0)
      throw new Error(`violin ${name} ${args.join(' ')}: status ${status}: ${stderr}${stdout}`)
    shapes[name] = shapeOf(documentsIn(stdout))
  }
  await play(h1, 'plan', ['-'], topology)
  await play(h1, 'apply', ['-'], topology)
  for (const name of ['hosts', 'list', 'doctor', 'image list', 'invite']) await play(h1, name, [])
  for (const name of ['show', 'events', 'link show']) await play(h1, name, ['net'])
  await play(h1, 'wait', ['net', '--for', 'running'])
  await play(h1, 'link set', ['net/a:eth0', '--delay', '1ms'])
  await play(h1, 'link reset', ['net/a:eth0'])
  await play(h1, 'link down', ['net/a:eth0'])
  await play(h1, 'link up', ['net/a:eth0'])
  await play(h1, 'nic add', ['net/a', '--lan', 'lan2'])
  await play(h1, 'nic remove', ['net/a', 'eth1'])
  for (const name of ['stop', 'start', 'restart']) await play(h1, name, ['net/a'])
  await play(h1, 'offer', ['net/lan1', '--to', 'h2'])
  const { entities } = (await h1.json('show', 'net')) as Show
  const runsHere = entities.find(({ name }) => name === 'r')?.host === 'h1'
  await play(h1, 'migrate', ['net/r', '--to', runsHere ? 'h2' : 'h1'])
  await play(h2, 'refuse', ['h1'])
  await play(h2, 'refuse', ['h1', '--undo'])
  await play(h1, 'delete', ['net', '--yes'])
  await play(h2, 'drain', [])
  await play(h2, 'leave', ['--yes'])
  await play(h1, 'revoke', ['h2', '--yes'])
  return shapes
}

/** Parses the output of a command: one document, or one per line for progress. */
function documentsIn(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return text
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as unknown)
  }
}
