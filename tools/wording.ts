/** Checks that messages, help texts and the manual use the terms of the field. Run by `npm run lint`. */
import { globSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'

const root = resolve(import.meta.dirname, '..')

/** Phrases that readers have to decode, each with a replacement. */
const phrases: readonly (readonly [phrase: RegExp, replacement: string])[] = [
  [/\bwhoever\b/i, 'name the person or the host'],
  [
    /\b(?:who|which|that) (?:was|is|were|are) shut out\b|\bshuts? \S+ out\b|\bshut out of\b/i,
    'revoke, revoked'
  ],
  [/\blets? (?:it|him|her|them|\$\{\w+\}) in\b|\blet in by\b/i, 'admit, admitted'],
  [/\bbur(?:y|ied)\b/i, 'delete, deleted'],
  [/\bas is told\b|\btells? of\b|\bis told of\b/i, 'report, describe'],
  [/\bhears? of\b/i, 'learn, receive'],
  [/\btaken? back\b/i, 'cancel, withdraw, remove'],
  [/(?<!-)\banew\b/i, 'again'],
  [/\bstands? twice\b/i, 'duplicate'],
  [
    /(?<!there )\bis no (?:[a-z]+ )?(?:name|address|path|file|host|vLAN|vNIC|entity|number|JSON|id)\b/i,
    'is not a …'
  ],
  [/\bput (?:it|them|this) away\b/i, 'move to offline storage'],
  [/\bgoes on (?:starting|moving|with it)\b/i, 'continues'],
  [/\b(?:is|was) not heard\b/i, 'has not answered']
]

/** Finds string literals of a line of code; comments have none. */
const literals = /'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|`(?:\\.|[^`\\])*`/g

function findPhrases(file: string, texts: readonly (readonly [line: number, text: string])[]): string[] {
  return texts.flatMap(([line, text]) =>
    phrases.flatMap(([phrase, replacement]) => {
      const found = phrase.exec(text)?.[0]
      return found === undefined ? [] : [`${file}:${line}: "${found}"; better: ${replacement}`]
    })
  )
}

function linesOf(file: string): (readonly [line: number, text: string])[] {
  return readFileSync(join(root, file), 'utf8')
    .split('\n')
    .map((text, index) => [index + 1, text])
}

function findInMessages(): string[] {
  return globSync('src/**/*.ts', { cwd: root }).flatMap((file) => {
    const code = linesOf(file).filter(([, text]) => !/^\s*(?:\/?\*|\/\/)/.test(text))
    return findPhrases(
      file,
      code.flatMap(([line, text]) => (text.match(literals) ?? []).map((literal) => [line, literal] as const))
    )
  })
}

function findInManual(): string[] {
  const pages = [
    'README.md',
    'ARCHITECTURE.md',
    'CONTRIBUTING.md',
    ...globSync('docs/**/*.md', { cwd: root })
  ]
  return pages.flatMap((page) => {
    let isExample = false
    const prose = linesOf(page).filter(([, text]) => {
      const isFence = /^\s*```/.test(text)
      if (isFence) isExample = !isExample
      return !isFence && !isExample
    })
    return findPhrases(page, prose)
  })
}

const found = [...findInMessages(), ...findInManual()]
for (const line of found) console.error(line)
if (found.length > 0) process.exitCode = 1
