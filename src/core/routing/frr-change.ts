/**
 * Compares two configurations of FRR and generates the commands that change the running one into the other. The
 * commands are the negation of each removed line, and each added line in its block. Unchanged lines are not repeated,
 * because that could reset their protocol. Pure.
 */

export interface FrrChange {
  /**
   * Commands that remove lines; FRR may refuse some of them, because their line was already removed with another one.
   */
  readonly remove: string
  /** Commands that add lines. */
  readonly add: string
}

/** A line preceded by the heads of its blocks, outermost first. */
type ConfigPath = readonly string[]

/** Returns the commands that turn the configuration `before` into `after`. */
export function frrChange(before: string, after: string): FrrChange {
  const former = configPaths(before)
  const current = configPaths(after)
  const removed = former.filter((path) => !has(current, path))
  const blocks = new Set(
    current.flatMap((path) => path.slice(0, -1).map((_, depth) => key(path.slice(0, depth + 1))))
  )
  const removedBlocks = new Set<string>()
  const commands: ConfigPath[] = []
  for (const path of removed.toReversed()) {
    const [head, ...rest] = path as [string, ...string[]]
    // Removing a `router` block removes its lines, too. An interface itself cannot be removed, only its lines.
    const isWhole = rest.length > 0 && head.startsWith('router ') && !blocks.has(key([head]))
    if (!isWhole) commands.push([...path.slice(0, -1), negate(path.at(-1) as string)])
    else if (!removedBlocks.has(head)) {
      removedBlocks.add(head)
      commands.push([`no ${head}`])
    }
  }
  return { remove: format(commands), add: format(current.filter((path) => !has(former, path))) }
}

function key(path: ConfigPath): string {
  return JSON.stringify(path)
}

function has(paths: readonly ConfigPath[], wanted: ConfigPath): boolean {
  return paths.some((path) => path.length === wanted.length && path.every((word, at) => word === wanted[at]))
}

function negate(line: string): string {
  return line.startsWith('no ') ? line.slice('no '.length) : `no ${line}`
}

/**
 * Returns the effective lines in order. A line is a block's head if the next one is indented deeper; FRR indents by one
 * space.
 */
function configPaths(conf: string): ConfigPath[] {
  const lines = conf.split('\n').filter((line) => !/^\s*(!.*|#.*|exit|exit-address-family|end|)$/.test(line))
  const paths: ConfigPath[] = []
  const blocks: string[] = []
  for (const [at, line] of lines.entries()) {
    const depth = depthOf(line)
    blocks.length = Math.min(blocks.length, depth)
    const next = lines[at + 1]
    if (next !== undefined && depthOf(next) > depth) blocks.push(line.trim())
    else paths.push([...blocks, line.trim()])
  }
  return paths
}

function depthOf(line: string): number {
  return line.length - line.trimStart().length
}

function format(paths: readonly ConfigPath[]): string {
  return paths
    .map((path) => {
      const inside = path.map((line, depth) => `${' '.repeat(depth)}${line}\n`)
      const ends = path.slice(0, -1).map((line, depth) => {
        const end = line.startsWith('address-family ') ? 'exit-address-family' : 'exit'
        return `${' '.repeat(depth)}${end}\n`
      })
      return [...inside, ...ends.toReversed()].join('')
    })
    .join('')
}
