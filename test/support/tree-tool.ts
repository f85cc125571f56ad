/**
 * Compiles and calls tree-tool.c, which lists trees with all attributes and writes a SQLite database. A machine gets it
 * with `files: { [treeToolPath]: buildTreeTool() }`. A target is `VIOLIN/ENTITY`.
 */
import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { LabHost } from '#test-mesh/host.ts'
import { clientOf, inside } from './world.ts'

export const treeToolPath = '/opt/tree-tool'

/** Sorted attributes such as `mode=100644`, by absolute path. */
export type Tree = ReadonlyMap<string, readonly string[]>

export interface Database {
  /** `ok`, `absent`, or the first damage that SQLite finds. */
  readonly integrity: string
  readonly keys: ReadonlySet<string>
}

/** Returns the path of the static program, which is cached below node_modules. */
export function buildTreeTool(): string {
  const source = join(import.meta.dirname, 'tree-tool.c')
  const folder = join(import.meta.dirname, '../../node_modules/.cache/violin')
  const program = join(folder, `tree-tool-${hash('sha256', readFileSync(source)).slice(0, 16)}`)
  if (existsSync(program)) return program
  mkdirSync(folder, { recursive: true })
  const draft = `${program}.${process.pid}`
  execFileSync('gcc', ['-O2', '-s', '-static', '-o', draft, source, '-lsqlite3', '-lm'], { stdio: 'pipe' })
  renameSync(draft, program)
  return program
}

/** Returns a script for `sh -e` that replaces a folder with files of every kind. Owners differ if the machine has users. */
export function fillScript(folder: string): string {
  return `rm -rf ${folder}; mkdir -p ${folder}; cd ${folder}
    mkdir empty sticky
    for name in plain owned setuid closed tagged old ' spaces ' 'line\nbreak'; do echo "$name" > "$name"; done
    ln plain sticky/hard; ln -s plain symbolic; ln -s /nowhere dangling; mkfifo fifo
    chown -h 1234:56 owned symbolic empty 2> /dev/null || true
    chmod 1777 sticky; chmod 4755 setuid; chmod 0 closed
    truncate -s 4M sparse; echo middle >> sparse; truncate -s 8M sparse
    for name in tagged sticky; do ${treeToolPath} xattr $name user.tag "of $name"; done
    touch -d '2001-01-01 00:00:00' old empty`
}

/** Lists a folder of a machine, without the skipped paths and the files below them. */
export async function listTree(
  host: LabHost,
  target: string,
  folder: string,
  skipped: readonly string[] = []
): Promise<Tree> {
  return parseTree(await inside(host, target, treeToolPath, 'list', folder, ...skipped))
}

/** Parses the output of the program's command `list`. */
export function parseTree(output: string): Tree {
  const lines = output.trimEnd().split('\n')
  return new Map(lines.map((line) => line.split('\t')).map(([path = '', ...rest]) => [path, rest.toSorted()]))
}

/** Returns the attribute of a file with this content. */
export function hashAttribute(content: string | Uint8Array): string {
  const fnv = Buffer.from(content).reduce(
    (sum, byte) => Math.imul(sum ^ byte, 16_777_619) >>> 0,
    2_166_136_261
  )
  return `hash=${fnv.toString(16).padStart(8, '0')}`
}

/** Returns a sentence for each path that differs. */
export function treeDifferences(expected: Tree, found: Tree): string[] {
  return [...new Set([...expected.keys(), ...found.keys()])].flatMap((path) => {
    const was = expected.get(path)
    const is = found.get(path)
    if (was === undefined || is === undefined) return [`'${path}' is ${was ? 'missing' : 'unexpected'}`]
    const lost = was.filter((one) => !is.includes(one))
    const gained = is.filter((one) => !was.includes(one))
    return lost.length + gained.length === 0 ? [] : [`'${path}' has [${gained.join()}], not [${lost.join()}]`]
  })
}

/**
 * Starts a program that commits rows until its machine ends or {@link checkDatabase} runs, and waits for the first.
 * Returns a function that closes the session, and returns the keys of the acknowledged rows.
 */
export async function startWriter(
  host: LabHost,
  target: string,
  path: string
): Promise<() => Promise<string[]>> {
  const [violin = '', entity = ''] = target.split('/')
  const writer = await clientOf(host).violin(violin).spawn(entity, [treeToolPath, 'write', path])
  const first = await writer.waitForLine('')
  const others = text(writer.stdout)
  return async () => {
    await writer.stop()
    return [first, ...(await others).split('\n').slice(0, -1)]
  }
}

/** Ends the writers of a machine, and reads their database. */
export async function checkDatabase(host: LabHost, target: string, path: string): Promise<Database> {
  const [integrity = '', ...keys] = (await inside(host, target, treeToolPath, 'check', path)).split('\n')
  return { integrity, keys: new Set(keys) }
}
