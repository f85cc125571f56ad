/** Reads a topology file together with the files of its `include:`. */
import { reasonOf } from '#core/base/errors.ts'
import { isObject } from '#core/base/json.ts'
import { specLimits } from '#core/spec/limits.ts'
import * as z from 'zod'
import { decodeText } from '#core/base/text-file.ts'
import { commandAsScript, isFileContent, type ReadFile } from './local-files.ts'
import { type Path, Source } from './yaml/source.ts'

/** Maximum number of files that a topology includes, directly and through others. */
const maxIncluded = 64

const entityLimit = {
  paths: ['hosts', 'routers', 'jetways'],
  max: specLimits.entities,
  remedy: 'split it into several VIOLINs'
}

/** Schema of `include:`, paths relative to the file. */
export const include: z.ZodType<string | readonly string[]> = z.union([
  z.string().max(256),
  z.array(z.string().max(256)).max(maxIncluded)
])

/** Keys whose values are paths of local files. */
const pathKeys = ['run', 'frr', 'firewall'] as const

/** Reads a topology file and all that it includes. Throws ViolinError `topology-invalid`. */
export function openSource(text: string, file: string, readFile: ReadFile): Source {
  let count = 0
  const open = (content: string, name: string, folder: string, chain: readonly string[]): Source => {
    const source = new Source(content, name, entityLimit)
    for (const { local, path } of includedBy(source)) {
      const at = join(folder, local)
      if (chain.includes(at)) throw source.errorAt(path, `${local} includes itself`, 'remove it')
      if (++count > maxIncluded)
        throw source.errorAt(path, `more than ${maxIncluded} included files`, 'join some of them')
      source.include(open(read(source, path, at, readFile), at, folderOf(at), [...chain, at]), (value) =>
        rebase(value, folderOf(local), (file) => readFile(join(folderOf(at), file)))
      )
    }
    return source
  }
  return open(text, file, '', [])
}

function read(source: Source, path: Path, at: string, readFile: ReadFile): string {
  try {
    return decodeText(readFile(at).data, at)
  } catch (error: unknown) {
    throw source.errorAt(
      path,
      `${at} cannot be read: ${reasonOf(error)}`,
      'paths are relative to the file with `include:`'
    )
  }
}

function includedBy(source: Source): { readonly local: string; readonly path: Path }[] {
  // The schema of the whole file rejects an invalid `include:` with its place.
  const { data } = z.looseObject({ include }).safeParse(source.value())
  if (data === undefined) return []
  return typeof data.include === 'string'
    ? [{ local: data.include, path: ['include'] }]
    : data.include.map((local, index) => ({ local, path: ['include', index] }))
}

/** Makes the paths of an included file relative to the file that includes it. `readFile` reads its own files. */
function rebase(file: unknown, folder: string, readFile: ReadFile): unknown {
  if (folder === '' || !isObject(file)) return file
  const rebaseEntity = (written: unknown): unknown => {
    if (!isObject(written)) return written
    const { run } = written
    const entity: typeof written =
      typeof run === 'string' ? { ...written, run: commandAsScript(run, readFile) ?? run } : written
    const { files, shared, click } = entity
    const paths = pathKeys.flatMap((key) =>
      typeof entity[key] === 'string' ? [[key, rebasePath(entity[key], folder)] as const] : []
    )
    return {
      ...entity,
      ...Object.fromEntries(paths),
      ...(isObject(files) ? { files: mapValues(files, (local) => rebasePath(local, folder)) } : {}),
      ...(isObject(shared) ? { shared: mapValues(shared, (local) => rebaseShared(local, folder)) } : {}),
      ...(isObject(click) ? { click: { ...click, config: rebasePath(click['config'], folder) } } : {})
    }
  }
  const sections = (['hosts', 'routers'] as const).flatMap((section) => {
    const entities = file[section]
    return isObject(entities) ? [[section, mapValues(entities, rebaseEntity)] as const] : []
  })
  const defaults = 'defaults' in file ? { defaults: rebaseEntity(file['defaults']) } : {}
  return { ...file, ...defaults, ...Object.fromEntries(sections) }
}

function rebaseShared(local: unknown, folder: string): unknown {
  if (isObject(local)) return { ...local, from: rebaseShared(local['from'], folder) }
  return local && rebasePath(local, folder)
}

function rebasePath(local: unknown, folder: string): unknown {
  return typeof local === 'string' && !isFileContent(local) ? join(folder, local) : local
}

function mapValues(
  map: Readonly<Record<string, unknown>>,
  change: (value: unknown) => unknown
): Record<string, unknown> {
  return Object.fromEntries(Object.entries(map).map(([key, value]) => [key, change(value)]))
}

function folderOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')))
}

function join(folder: string, path: string): string {
  return folder === '' || path.startsWith('/') ? path : `${folder}/${path}`
}
