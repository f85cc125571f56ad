/**
 * Writes the type declarations of the library. They keep only what its exports need, because the rest refers to packages
 * that are bundled, and therefore missing in the project of a user.
 */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'

/** A name that a file imports, or exports from another file. */
interface Link {
  readonly keyword: string
  /** As written, such as `type A as B`. */
  readonly text: string
  readonly original: string
  readonly from: string
}

interface Module {
  readonly links: ReadonlyMap<string, Link>
  /** Statements with their comments. */
  readonly statements: readonly { readonly name: string; readonly text: string }[]
  readonly needed: Set<string>
}

/** A project need not list these itself. */
const references = '/// <reference types="node" />\n/// <reference lib="esnext.disposable" />\n'

/** Writes the declarations of `entry`, a file of src/, below `out`. */
export async function writeDeclarations(root: string, entry: string, out: string): Promise<void> {
  const emitted = await mkdtemp(join(tmpdir(), 'violin-types-'))
  try {
    // `npm run types` checks the sources.
    const flags = '--ignoreConfig --noCheck --declaration --emitDeclarationOnly'.split(' ')
    const target = '--module nodenext --target es2026 --strict --allowImportingTsExtensions'.split(' ')
    const tsc = join(root, 'node_modules/typescript/bin/tsc')
    const args = [tsc, ...flags, ...target, '--rootDir', '.', '--outDir', emitted, entry]
    execFileSync(process.execPath, args, { cwd: root, stdio: ['ignore', 'inherit', 'inherit'] })
    const first = relative('src', entry)
    for (const [file, module] of neededModules(join(emitted, 'src'), first)) {
      const path = join(out, declarationFile(file))
      await mkdir(dirname(path), { recursive: true })
      await writeFile(path, `${file === first ? references : ''}${format(file, module)}`)
    }
  } finally {
    await rm(emitted, { recursive: true, force: true })
  }
}

function declarationFile(source: string): string {
  return source.replace(/\.ts$/, '.d.ts')
}

/** Returns the files that the exports of `entry` need, by their paths below src/. */
function neededModules(folder: string, entry: string): ReadonlyMap<string, Module> {
  const modules = new Map<string, Module>()
  const load = (file: string): Module => {
    if (!modules.has(file))
      modules.set(file, readModule(readFileSync(join(folder, declarationFile(file)), 'utf8')))
    return modules.get(file) as Module
  }
  const need = (file: string, name: string): void => {
    const { links, statements, needed } = load(file)
    if (needed.has(name)) return
    needed.add(name)
    for (const { text } of statements.filter((one) => one.name === name))
      for (const word of namesIn(text)) need(file, word)
    const link = links.get(name)
    if (link === undefined || link.from.startsWith('node:')) return
    if (!/^[.#]/.test(link.from)) throw new Error(`the types of the library need ${link.from}, in ${file}`)
    need(sourceOf(file, link.from), link.original)
  }
  for (const name of load(entry).links.keys()) need(entry, name)
  return modules
}

function sourceOf(file: string, specifier: string): string {
  return specifier.startsWith('#') ? specifier.slice(1) : join(dirname(file), specifier)
}

/** Splits a file as the compiler prints it: only the first line of a statement begins with a keyword. */
function readModule(text: string): Module {
  const links = new Map<string, Link>()
  const statements: Module['statements'][number][] = []
  const start = /(?:^\/\*\*(?:(?!\*\/)[^])*\*\/\n)?^((?:import|export|declare|interface|type) .*)/gm
  const starts = [...text.matchAll(start)]
  for (const [at, { index, 1: head = '' }] of starts.entries()) {
    const whole = text.slice(index, starts[at + 1]?.index)
    const [, keyword, list = '', from = ''] =
      /^((?:import|export)(?: type)?) (.+) from ['"](.+)['"];$/.exec(head) ?? []
    const name = /^(?:export )?(?:declare )?(?:interface|type|const|class|function) (\w+)/.exec(head)?.[1]
    // Private fields would only demand a newer target of the user's compiler.
    if (name !== undefined) statements.push({ name, text: whole.replace(/^ +#private;\n/m, '') })
    if (keyword === undefined) continue
    for (const item of list.replaceAll(/[{}]/g, '').split(',')) {
      const [original = '', local = original] = item
        .trim()
        .replace(/^type /, '')
        .split(' as ')
      if (local !== '') links.set(local, { keyword, text: item.trim(), original, from })
    }
  }
  return { links, statements, needed: new Set() }
}

/** Returns the names to which a statement refers: its words, except comments, strings, fields and parameters. */
function namesIn(statement: string): readonly string[] {
  const code = statement.replaceAll(/\/\*[^]*?\*\/|'[^'\n]*'|"[^"\n]*"/g, '')
  return code.match(/\b[A-Za-z_]\w*\b(?!\??[:(])/g) ?? []
}

function format(file: string, { links, statements, needed }: Module): string {
  const imports = [...links].flatMap(([name, { keyword, text, from }]) => {
    if (!needed.has(name)) return []
    const path = `./${relative(dirname(file), sourceOf(file, from))}`.replace('./../', '../')
    return `${keyword} { ${text} } from '${from.startsWith('node:') ? from : path.replace(/\.ts$/, '.js')}';\n`
  })
  const kept = statements.flatMap(({ name, text }) => (needed.has(name) ? text : []))
  return [...imports, ...kept, 'export {};\n'].join('')
}
