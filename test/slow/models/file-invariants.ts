/** What must hold for the files of a running machine after a step. */
import { hashAttribute, type Tree, treeDifferences } from '../../support/tree-tool.ts'
import { type Contents, isAtOrBelow, isWritten } from './contents.ts'
import type { Step, Violations } from './invariants.ts'
import { appFiles, appPath, type Machine, notePath, sharedPath } from './model.ts'
import { entityIn, type Observation } from './observe.ts'

/** Time between packing a copy and the time that it gets, on a busy machine. */
const copyMs = 10_000

type Check = (machine: Machine, found: Contents, now: Observation, step: Step) => Violations

export const fileInvariants: Readonly<Record<string, Check>> = {
  *'databases are intact'({ name }, { integrity }) {
    if (integrity !== 'ok' && integrity !== 'absent') yield `in ${name}: ${integrity}`
  },

  *'acknowledged files and rows exist'(machine, found, now, step) {
    const { name, allowed, rows } = machine
    const remains = differencesFromImage(machine, found)
    if (allowed.files !== 'stay' && remains.length === 0) return
    const isCompared = (path: string): boolean => !isShared(path) && !(allowed.newNote && path === notePath)
    const changed = treeDifferences(part(machine.tree, isCompared), part(found.tree, isCompared))
    const lost = [...rows].filter((row) => !found.rows.has(row)).length
    const wrong =
      allowed.files === 'go'
        ? remains
        : [...changed, ...(lost > 0 ? [`${lost} of ${rows.size} rows are missing`] : [])]
    if (wrong.length === 0) return
    const objection = allowed.loss
      ? objectionToLoss(machine, changed.length > 0, now, step)
      : 'nothing allows it'
    if (objection !== null) yield `in ${name}, ${wrong.join(', ')}, but ${objection}`
  },

  *'rows in a named volume outlive the root'({ name, entry, allowed, rows }, found) {
    if (entry.volumes === undefined || allowed.loss) return
    const lost = rows.difference(found.rows).size
    if (lost > 0) yield `in ${name}, ${lost} of ${rows.size} rows are missing`
  },

  *'changed files of the topology arrive'({ name, allowed, appliedNote }, { tree }) {
    if (allowed.newNote && !hasText(tree, notePath, appliedNote)) yield `${name} has another note`
  },

  *'shared files exist'({ name, allowed, tree }, found, now, { before, events }) {
    const expected = part(tree, isShared)
    const [wrong] = treeDifferences(expected, part(found.tree, isShared))
    if (wrong === undefined || expected.size === 0 || !before.inside.has(name)) return
    const hasMoved = entityIn(before.show, name)?.host !== entityIn(now.show, name)?.host
    const isReported = events.some(({ text }) => text.startsWith(`${name} `) && text.includes(sharedPath))
    if (!hasMoved && !allowed.loss) yield `${wrong}, but nothing allows it`
    // The plan of an `apply` may be the only announcement.
    else if (!isReported && allowed.files === 'stay') yield `${wrong}, but no event says so`
  }
}

function isShared(path: string): boolean {
  return isAtOrBelow(path, sharedPath)
}

function part(tree: Tree, has: (path: string) => boolean): Tree {
  return new Map([...tree].filter(([path]) => has(path)))
}

function hasText(tree: Tree, path: string, text: string): boolean {
  return tree.get(path)?.includes(hashAttribute(text)) === true
}

/** Returns what shows that a machine has not started from its image and its topology alone. */
function differencesFromImage({ entry }: Machine, { tree, integrity }: Contents): string[] {
  return [
    ...[...tree.keys()].filter(isWritten).map((path) => `'${path}' is back`),
    ...appFiles.flatMap((name) =>
      hasText(tree, `${appPath}/${name}`, name) ? [] : `'${appPath}/${name}' differs`
    ),
    ...(integrity === 'absent' || entry.volumes !== undefined ? [] : ['the database is back'])
  ]
}

/** Returns what is wrong with the report of a machine's lost files; null: nothing. */
function objectionToLoss(
  { name, unchangedSince }: Machine,
  hasOtherTree: boolean,
  now: Observation,
  { events }: Step
): string | null {
  const isReport = (text: string): boolean => text.includes('the files that it had')
  const own = events.filter(({ text }) => text.startsWith(`${name} `))
  const report = own.findLast(
    ({ kind, text }) => ['files-lost', 'snapshot-used'].includes(kind) && isReport(text)
  )
  if (report === undefined) return 'no event says so'
  const copiedAt = Date.parse(/\d{4}-\S+Z/.exec(report.text)?.[0] ?? '')
  if (copiedAt > unchangedSince + copyMs && hasOtherTree) return `the event says: ${report.text}`
  const startedAgain = own.some(({ kind, at }) => kind === 'entity-booting' && at > report.at)
  return startedAgain || entityIn(now.show, name)?.warnings?.some(isReport) ? null : '`show` does not say so'
}
