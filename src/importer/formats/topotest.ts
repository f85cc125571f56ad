/**
 * Reads a topology test of FRR: a folder with `test_NAME.py`, which connects routers to switches, and the configuration
 * of each router in a folder with its name.
 */
import { ViolinError } from '#core/base/errors.ts'
import type { Folder, ForeignFile, ForeignLab, ForeignNic, Notes, Place } from '../foreign.ts'

/** Configuration files of a router; all others belong to the test. */
const configFile = /^(?:frr|zebra|\w+d)\.conf$/

interface Link {
  readonly network: string
  readonly router: string
  /** Null: the next name, such as `r1-eth0`. */
  readonly nic: string | null
  readonly line: number
}

/** Reads a test in `folder`; `label` is the path of the folder in messages. Throws `topology-invalid`. */
export function readTopotest(
  program: string,
  file: string,
  folder: Folder,
  label: string,
  notes: Notes
): ForeignLab {
  const links = [...definedLinks(program), ...addedLinks(program)]
  if (links.length === 0)
    throw new ViolinError(
      'topology-invalid',
      `${file} has no readable topology`,
      'only `topodef = {…}` and `add_link(tgen.gears["r1"])` with plain names are supported'
    )
  const nics = new Map<string, ForeignNic[]>()
  for (const { network, router, nic, line } of links) {
    const own = nics.getOrInsert(router, [])
    own.push({ name: nic ?? `${router}-eth${own.length}`, network, place: { file, line } })
  }
  const name = file.replace(/^.*\/(?:test_)?|\.py$/g, '')
  const nodes = Array.from(nics, ([router, own]) => {
    const place = own[0]?.place as Place
    const files = filesOf(router, folder, label)
    if (files.length === 0)
      notes.add(place, 'routing', `${router} has no configuration in the folder ${router}`)
    return {
      name: router,
      place,
      kind: 'router' as const,
      image: null,
      nics: own,
      commands: [],
      env: {},
      memoryMiB: null,
      files
    }
  })
  notes.add({ file, line: 0 }, 'start-up commands', 'the commands and checks of the test are not imported')
  return { name, title: `the FRR topology test ${name}`, tool: 'topotest', nodes }
}

/** Returns the links in `topodef = {"s1": ("r1", "r2")}`. */
function definedLinks(program: string): Link[] {
  const start = /\btopodef\s*=\s*\{/.exec(program)
  if (start === null) return []
  const end = program.indexOf('}', start.index)
  const text = program.slice(start.index, end < 0 ? undefined : end)
  const links: Link[] = []
  for (const entry of text.matchAll(/["']([\w-]+)["']\s*:\s*(?:\(([^()]*)\)|(["'][\w-]+["']))/g)) {
    const [, network = '', several, single] = entry
    for (const [, router = ''] of (several ?? single ?? '').matchAll(/["']([\w-]+)["']/g))
      links.push({ network, router, nic: null, line: lineAt(program, start.index + entry.index) })
  }
  return links
}

/** Returns the links of `add_switch` and `add_link`. */
function addedLinks(program: string): Link[] {
  const gear = String.raw`tgen\.gears\[["']([\w-]+)["']\]`
  const statement = new RegExp(
    String.raw`tgen\.add_switch\(["']([\w-]+)["']\)|(?:tgen\.add_link\(\s*${gear},|(?:${gear}|\w+)\.add_link\()\s*${gear}(?:,\s*(?:nodeif=)?["']([\w-]+)["'])?(?:,\s*["']([\w-]+)["'])?`,
    'g'
  )
  const switches = new Set<string>()
  const links: Link[] = []
  let current = ''
  for (const match of program.matchAll(statement)) {
    const [, added, named, from = named, to = '', first = null, second = null] = match as (
      | string
      | undefined
    )[]
    const line = lineAt(program, match.index)
    if (added !== undefined) {
      current = added
      switches.add(added)
    } else if (from === undefined || switches.has(from))
      links.push({ network: from ?? current, router: to, nic: named === undefined ? first : second, line })
    else if (switches.has(to)) links.push({ network: to, router: from, nic: first, line })
    else {
      // A link between two routers.
      const network = `${from}-${to}-${links.length}`
      links.push({ network, router: from, nic: first, line }, { network, router: to, nic: second, line })
    }
  }
  return links
}

function filesOf(router: string, folder: Folder, label: string): ForeignFile[] {
  return folder.files.flatMap((path): ForeignFile[] => {
    const name = path.slice(router.length + 1)
    if (!path.startsWith(`${router}/`) || !configFile.test(name)) return []
    return [{ path: `/etc/frr/${name}`, place: { file: `${label}/${path}`, line: 0 }, ...folder.read(path) }]
  })
}

function lineAt(text: string, index: number): number {
  return text.slice(0, index).split('\n').length
}
