/** Finds the files of a Dockerfile that podman and buildah would also read outside the context, as in `FROM oci-archive:PATH`. */
import { posix } from 'node:path'

export interface BuildFile {
  /** Absolute, or relative to the context. */
  readonly path: string
  readonly isImage: boolean
}

/** All values that a variable has anywhere in the file, because its scope differs between builders. */
type Variables = ReadonlyMap<string, readonly string[]>

const firstPart = (rest: string): string[] => rest.split(':', 1)
/** The transports that read files, each with the paths in the rest of a reference. */
const transports: ReadonlyMap<string, (rest: string) => string[] | null> = new Map([
  ['dir:', (rest: string): string[] | null => [rest]],
  ['sif:', (rest) => [rest]],
  ['tarball:', (rest) => rest.split(':')],
  ['docker-archive:', firstPart],
  ['oci-archive:', firstPart],
  // The index can be a link to that of another folder.
  ['oci:', (rest) => firstPart(rest).flatMap((folder) => [folder, `${folder}/index.json`])],
  ['ostree:', () => null],
  ['containers-storage:[', () => null]
])

/** Stands for the part of a word that cannot be known. */
const unknown = '$'
/** Stands for a word that exceeds one of these limits. */
const tooLarge = '$…'
const maxWordValues = 1024
const maxWordLength = 4096
const backslash = /\\[ \t\r]*\n/g
const backtick = /`[ \t\r]*\n/g
const backtickDirective = /#\s*escape\s*=\s*`/i
const quoting = /["'\\`]/g
const words = /(?:"(?:[^"\\]|\\.)*"|'[^']*'|\\.|\S)+/g
const firstVariable = /\$(?:(\w+)|\{(\w+)(?::?([-+?])((?:[^{}]|\{[^{}]*\})*))?\})/

/** The image of `FROM`, of `--from=`, and the default of `ARG`, which can name one. */
const imageWord =
  /(?<=^[ \t]*(?:FROM[ \t]+(?:--\S+[ \t]+)*|ARG[ \t]+\w+=["']?)|[-,]from=)[\w./:-]+(?=[\s,"']|$)/gim

export function imagesOfDockerfile(dockerfile: string): string[] {
  return dockerfile.match(imageWord) ?? []
}

/** `names` has the new name of each replaced image. */
export function withImages(dockerfile: string, names: ReadonlyMap<string, string>): string {
  return dockerfile.replaceAll(imageWord, (word) => names.get(word) ?? word)
}

/** Returns the files. A null stands for a path that cannot be known before the build. */
export function filesOfDockerfile(
  dockerfile: string,
  args: Readonly<Record<string, string>>
): (BuildFile | null)[] {
  const variables = new Map(Object.entries(args).map(([name, value]) => [name, [value]]))
  // The directive counts only at the top of the file, so both readings are checked.
  const continuations = backtickDirective.test(dockerfile) ? [backslash, backtick] : [backslash]
  const instructions = continuations.flatMap((continuation) => instructionsOf(dockerfile, continuation))
  // The steps of ONBUILD run in a later stage.
  const deferred = instructions.filter(([verb]) => /^onbuild$/i.test(verb ?? '')).map((one) => one.slice(1))
  return [...instructions, ...deferred].flatMap(([verb = '', ...rest]) => {
    if (/^(?:arg|env)$/i.test(verb))
      for (const [name, value] of assignmentsOf(verb, rest)) {
        const values = new Set([...(variables.get(name) ?? []), ...expand(unquoted(value), variables)])
        variables.set(name, values.size > maxWordValues ? [tooLarge] : [...values])
      }
    const flagsEnd = rest.findIndex((word) => !word.startsWith('--'))
    if (/^from$/i.test(verb)) return expand(unquoted(rest[flagsEnd] ?? ''), variables).flatMap(filesOfImage)
    if (!/^(?:add|copy|run)$/i.test(verb)) return []
    const flags = flagsEnd < 0 ? rest : rest.slice(0, flagsEnd)
    return flags.flatMap((flag) => expand(flag, variables)).flatMap(filesOfFlag)
  })
}

/** Returns the words of each instruction. */
function instructionsOf(dockerfile: string, continuation: RegExp): string[][] {
  const lines = dockerfile.split('\n').filter((line) => !/^\s*(?:#|$)/.test(line))
  const joined = lines.join('\n').replaceAll(continuation, '')
  return joined.split('\n').map((line) => line.match(words) ?? [])
}

function assignmentsOf(verb: string, rest: readonly string[]): (readonly [name: string, value: string])[] {
  const [first = '', ...others] = rest
  if (/^env$/i.test(verb) && !first.includes('=')) return [[first, others.join(' ')]]
  return rest.flatMap((word) => {
    const [name = '', value] = unquoted(word).split(/=(.*)/s)
    return value === undefined ? [] : [[name.replaceAll(quoting, ''), value] as const]
  })
}

/** Returns all texts that a word can become. */
function expand(word: string, variables: Variables): string[] {
  const match = firstVariable.exec(word)
  if (match === null) return [word]
  const [whole, bare, braced = '', operator, operand = ''] = match
  const before = word.slice(0, match.index)
  if (word.length > maxWordLength) return [tooLarge]
  const values = new Set([
    '',
    ...(variables.get(bare ?? braced) ?? []),
    ...(operator === '-' || operator === '+' ? expand(operand, variables) : [])
  ])
  const ends = expand(word.slice(match.index + whole.length), variables)
  if (values.size * ends.length > maxWordValues) return [tooLarge]
  const all = [...values].flatMap((value) => ends.map((end) => before + value + end))
  return all.some((one) => one.length > maxWordLength) ? [tooLarge] : all
}

/** Returns the files of `--from=IMAGE` or `--mount=OPTIONS`. */
function filesOfFlag(flag: string): (BuildFile | null)[] {
  if (flag.includes(tooLarge)) return [null]
  const [name, value] = keyAndValue(flag)
  if (name === '--from') return filesOfImage(value)
  const options = value.split(',').map(keyAndValue)
  const isOfContext = !options.some(
    ([key, text]) => (key === 'from' && text !== '') || (key === 'type' && text !== 'bind')
  )
  return options.flatMap(([key, text]) => {
    if (key === 'from') return filesOfImage(text)
    // Some versions of buildah use the id of a cache as a path, and follow a link out of the context.
    if (key === 'id') return text.replaceAll(quoting, '').split('/').includes('..') ? [null] : []
    if (!isOfContext || (key !== 'source' && key !== 'src')) return []
    const isKnown = !text.includes(unknown) && text.search(quoting) < 0
    return [isKnown ? { path: `.${posix.join('/', text)}`, isImage: false } : null]
  })
}

function keyAndValue(option: string): [key: string, value: string] {
  const [key = '', value = ''] = option.split(/=(.*)/s)
  return [key.replaceAll(quoting, '').toLowerCase(), unquoted(value)]
}

function filesOfImage(reference: string): (BuildFile | null)[] {
  const plain = reference.replaceAll(quoting, '').trim()
  const [known = ''] = plain.split(unknown, 1)
  for (const [transport, pathsOf] of transports) {
    if (known === reference && known.startsWith(transport))
      return pathsOf(known.slice(transport.length))?.map((path) => ({ path, isImage: true })) ?? [null]
    if (known.startsWith(transport) || (known !== plain && transport.startsWith(known))) return [null]
  }
  return []
}

function unquoted(word: string): string {
  return word.replace(/^"([^"]*)"$|^'([^'$]*)'$/, '$1$2')
}
