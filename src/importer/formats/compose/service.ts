/** Reads one service of a Compose file. */
import { withoutValue } from '#core/base/secrets.ts'
import { isUnfinished, wordPattern } from '#core/base/shell.ts'
import { specLimits } from '#core/spec/limits.ts'
import { type Condition, isPassableName } from '#core/spec/service-words.ts'
import { isContainerUser } from '#core/spec/words.ts'
import type { Path } from '#topology/yaml/source.ts'
import { filesOfDockerfile, imagesOfDockerfile } from './dockerfile.ts'
import { readExtension } from './extension.ts'
import { buildKeys, deployKeys, limitKeys, reservationKeys, restartKeys, serviceKeys } from './keys.ts'
import { readBytes, readMounts } from './mounts.ts'
import { readAttachments } from './networks.ts'
import { readPorts } from './ports.ts'
import type { Dependency, Service } from './project.ts'
import type { ComposeReader } from './reader.ts'
import { readSettings, settingKeys } from './settings.ts'

const supportedKeys = [
  ['image', 'build', 'entrypoint', 'command', 'user', 'working_dir', 'environment', 'env_file'],
  ['restart', 'depends_on', 'links', 'profiles', 'deploy', 'scale', 'mem_limit'],
  ['networks', 'network_mode', 'hostname', 'container_name', 'ports'],
  settingKeys,
  ['volumes', 'tmpfs', 'shm_size', 'secrets', 'configs', 'read_only']
].flat()

const conditions: ReadonlyMap<string, Condition> = new Map([
  ['service_started', 'started'],
  ['service_healthy', 'healthy'],
  ['service_completed_successfully', 'completed']
])

const optionalConditions: Partial<Record<Condition, Condition>> = { healthy: 'checked', completed: 'ended' }

export function readService(reader: ComposeReader, name: string): Service {
  const path = ['services', name]
  const text = (key: string): string | undefined => reader.text([...path, key]) || undefined
  reader.checkKeys(path, supportedKeys, serviceKeys)
  reader.checkKeys([...path, 'deploy'], ['replicas', 'resources', 'restart_policy'], deployKeys)
  return {
    name,
    path,
    image: text('image'),
    ...readBuild(reader, name, [...path, 'build']),
    entrypoint: readEntrypoint(reader, [...path, 'entrypoint']),
    command: readCommand(reader, [...path, 'command']),
    user: readUser(reader, [...path, 'user']),
    workdir: text('working_dir'),
    hostname: text('hostname'),
    containerName: text('container_name'),
    environment: readEnvironment(reader, path),
    respawn: readRestart(reader, path),
    settings: readSettings(reader, path),
    memoryMiB: readMemory(reader, path),
    replicas: readReplicas(reader, path),
    dependencies: readDependencies(reader, path),
    attachments: readAttachments(reader, path),
    ports: readPorts(reader, [...path, 'ports']),
    mounts: readMounts(reader, path),
    isReadOnly: reader.flag([...path, 'read_only']) === true,
    extension: readExtension(reader, path, 'hosts.*')
  }
}

function readBuild(reader: ComposeReader, service: string, path: Path): Pick<Service, 'build' | 'bases'> {
  if (!reader.has(path)) return { build: undefined, bases: [] }
  const isLong = reader.isMap(path)
  const text = (key: string): string | undefined => (isLong && reader.text([...path, key])) || undefined
  if (isLong)
    reader.checkKeys(
      path,
      ['context', 'dockerfile', 'dockerfile_inline', 'target', 'args', 'network'],
      buildKeys
    )
  if ((text('network') ?? 'default') !== 'default')
    reader.refuse(
      [...path, 'network'],
      "a build gets only the builder's default network",
      'remove `network:`'
    )
  const local = (isLong ? text('context') : reader.text(path)) ?? '.'
  const context = reader.resolve(local, isLong ? [...path, 'context'] : path)
  const kind = reader.surroundings.kindOf(context)
  if (kind !== 'folder' && kind !== 'empty')
    reader.refuse(
      path,
      `the context ${local} is not a folder of this computer`,
      'create or clone it, and name its path'
    )
  const written = text('dockerfile')
  const dockerfile =
    written && reader.resolve(written.startsWith('/') ? written : `${context}/${written}`, path)
  // The usual Dockerfile can be a link out of the folder, too.
  const dockerfileKind = reader.surroundings.kindOf(dockerfile ?? `${context}/Dockerfile`)
  if (written !== undefined && dockerfileKind !== 'file')
    reader.refuse([...path, 'dockerfile'], `${written} is not a file in ${local}`, 'correct the path')
  const inlineDockerfile = text('dockerfile_inline')
  const target = text('target')
  const build = {
    service,
    context,
    ...(dockerfile !== undefined && { dockerfile }),
    ...(inlineDockerfile !== undefined && { inlineDockerfile }),
    ...(target !== undefined && { target }),
    args: Object.fromEntries(isLong ? withValues(withInherited(reader, [...path, 'args'])) : [])
  }
  const hasDockerfile = inlineDockerfile !== undefined || dockerfileKind === 'file'
  return { build, bases: hasDockerfile ? readDockerfile(reader, path, build) : [] }
}

/** Returns the words of a Dockerfile that can name an image. */
function readDockerfile(reader: ComposeReader, path: Path, build: NonNullable<Service['build']>): string[] {
  const { context, args, inlineDockerfile, dockerfile = `${context}/Dockerfile` } = build
  if (inlineDockerfile === undefined && dockerfile.endsWith('.in')) {
    reader.refuse(
      [...path, 'dockerfile'],
      'podman and buildah pass a file `*.in` through cpp, which can include any file of this computer',
      'rename it, or run `cpp -E` yourself and name the result'
    )
    return []
  }
  // Builders accept comments in any encoding.
  const text = inlineDockerfile ?? reader.readText(dockerfile, path, (data) => new TextDecoder().decode(data))
  checkFiles(reader, path, text, build)
  return [...imagesOfDockerfile(text), ...Object.values(args)]
}

/** Records the files that podman and buildah would read for a Dockerfile, and refuses those that cannot be known. */
function checkFiles(
  reader: ComposeReader,
  path: Path,
  text: string,
  { context, args }: NonNullable<Service['build']>
): void {
  for (const file of filesOfDockerfile(text, args)) {
    if (file === null)
      return reader.refuse(
        path,
        'its Dockerfile can read a path of this computer that is unknown before the build',
        'write FROM, `--from` and `--mount` without variables, quotes and `..`, or build the image yourself and use `image:`'
      )
    const kind = reader.surroundings.kindOf(file.path.startsWith('/') ? file.path : `${context}/${file.path}`)
    // A step of the build could create a link there.
    if (kind === 'missing' && file.isImage)
      reader.refuse(
        path,
        `its Dockerfile can read an image from ${file.path}, which is missing`,
        'create it, or write its path from the build context without variables'
      )
  }
}

/** Returns variables. A name without a value has that of the user's variable; undefined: that is not set. */
function withInherited(reader: ComposeReader, path: Path): Map<string, string | undefined> {
  const pairs = reader.pairs(path).map(([name, written, at]) => {
    if (written !== null && isRewrittenByCompose(written) && reader.isUnquoted(at))
      reader.note(at, `${name} stays as written, but Compose would change its spelling; put it in quotes`)
    return [name, written ?? reader.variableAt(name, at)] as const
  })
  return new Map(pairs)
}

function withValues(variables: ReadonlyMap<string, string | undefined>): [name: string, value: string][] {
  return [...variables].flatMap(([name, value]) => (value === undefined ? [] : [[name, value]]))
}

/** Compose reads an unquoted 3.10 as 3.1, 010 as 8, and True as true. */
function isRewrittenByCompose(value: string): boolean {
  const number = Number(value.replaceAll('_', ''))
  if (value !== '' && Number.isFinite(number)) return String(number) !== value && !/^[1-9]\d*$/.test(value)
  return /^(?:True|TRUE|False|FALSE)$/.test(value)
}

/** `[""]` removes the entry point of the image. */
function readEntrypoint(reader: ComposeReader, path: Path): string[] | undefined {
  const words = readCommand(reader, path)
  return words?.length === 1 && words[0] === '' ? [] : words
}

function readCommand(reader: ComposeReader, path: Path): string[] | undefined {
  if (reader.isList(path)) return reader.items(path).map((item) => reader.text(item) ?? '')
  const line = reader.text(path)
  if (line === undefined) return undefined
  if (isUnfinished(line)) reader.refuse(path, 'a quote is not closed', 'close it')
  // Compose ends the command at the first operator of a shell.
  const masked = line.replaceAll(wordPattern, (word) =>
    word.replaceAll(quotedPart, (part) => '_'.repeat(part.length))
  )
  const end = masked.search(/[;&|]|(?:(?<!\S)\d+)?[<>]/)
  if (end >= 0)
    reader.note(path, `no shell runs \`${path.at(-1)}:\`, so it ends at \`${line[end]}\`, as in Compose`)
  return Array.from((end < 0 ? line : line.slice(0, end)).matchAll(wordPattern), ([word]) =>
    word.replaceAll(quotedPart, unquote)
  )
}

/** Unlike a shell, Compose removes each backslash outside of single quotes, and knows `\n` and `\t`. */
function unquote(part: string): string {
  if (part.startsWith("'")) return part.slice(1, -1)
  const inside = part.startsWith('"') ? part.slice(1, -1) : part
  return inside.replaceAll(/\\([^])/g, (_, letter: string) => ({ n: '\n', t: '\t' })[letter] ?? letter)
}

const quotedPart = /'[^']*'|"(?:[^"\\]|\\[^])*"|\\[^]/g

function readUser(reader: ComposeReader, path: Path): string | undefined {
  // `${UID}:${GID}` leaves only the colon if these are not set.
  const user = reader.text(path)?.replace(/:$/, '') || undefined
  if (user === undefined || isContainerUser(user)) return user
  reader.refuse(path, `${JSON.stringify(user)} is not a user`, 'write `web` or `1000:1000`')
  return undefined
}

function readEnvironment(reader: ComposeReader, service: Path): Map<string, string> {
  const environment = new Map<string, string>()
  const add = (variables: ReadonlyMap<string, string | undefined>, path: Path): void => {
    for (const [name, value] of variables)
      if (value === undefined) environment.delete(name)
      else if (isPassableName(name)) environment.set(name, value)
      else
        reader.refuse(
          path,
          `${JSON.stringify(withoutValue(name))} is not a valid variable name`,
          'begin it with a letter, and write it without `=`'
        )
  }
  for (const item of reader.items([...service, 'env_file'])) {
    const isLong = reader.isMap(item)
    if (isLong) reader.checkKeys(item, ['path', 'required', 'format'])
    const file = reader.resolve(reader.text(isLong ? [...item, 'path'] : item) ?? '', item)
    const isOptional = isLong && reader.flag([...item, 'required']) === false
    if (reader.surroundings.kindOf(file) === 'missing' && isOptional) continue
    add(
      reader.readVariables(file, item, environment, isLong && reader.text([...item, 'format']) === 'raw'),
      item
    )
  }
  const path = [...service, 'environment']
  add(withInherited(reader, path), path)
  return environment
}

function readRestart(reader: ComposeReader, service: Path): Service['respawn'] {
  const policy = [...service, 'deploy', 'restart_policy']
  reader.checkKeys(policy, ['condition', 'max_attempts'], restartKeys)
  const path = reader.has([...policy, 'condition']) ? [...policy, 'condition'] : [...service, 'restart']
  const [written = ''] = (reader.text(path) ?? '').split(':')
  if (['always', 'unless-stopped', 'any'].includes(written)) return 'always'
  if (written === 'on-failure') return written
  if (!['', 'no', 'none', 'false'].includes(written))
    reader.refuse(
      path,
      `${JSON.stringify(written)} is not a restart policy`,
      'write no, always, on-failure or unless-stopped'
    )
  return 'never'
}

function readMemory(reader: ComposeReader, service: Path): number | undefined {
  const resources = [...service, 'deploy', 'resources']
  reader.checkKeys(resources, ['limits', 'reservations'])
  reader.checkKeys([...resources, 'limits'], ['memory'], limitKeys)
  reader.checkKeys([...resources, 'reservations'], [], reservationKeys)
  const limit = [...resources, 'limits', 'memory']
  const path = reader.has(limit) ? limit : [...service, 'mem_limit']
  const bytes = readBytes(reader, path)
  return bytes === undefined ? undefined : Math.ceil(bytes / 2 ** 20)
}

function readReplicas(reader: ComposeReader, service: Path): number {
  const replicas = [...service, 'deploy', 'replicas']
  const path = reader.has(replicas) ? replicas : [...service, 'scale']
  const text = reader.text(path) ?? '1'
  if (/^\d+$/.test(text) && Number(text) <= specLimits.entities) return Number(text)
  reader.refuse(
    path,
    `${JSON.stringify(text)} is not a number from 0 to ${specLimits.entities}`,
    'correct it'
  )
  return 1
}

function readDependencies(reader: ComposeReader, service: Path): Dependency[] {
  const path = [...service, 'depends_on']
  const started = (name: string, at: Path): Dependency => ({
    service: name,
    condition: 'started',
    isRequired: true,
    path: at
  })
  const readLongForm = (name: string): Dependency => {
    const at = [...path, name]
    reader.checkKeys(at, ['condition', 'required'], {
      restart: { note: 'a service keeps running while another restarts' }
    })
    const written = reader.text([...at, 'condition']) ?? 'service_started'
    const condition = conditions.get(written)
    if (condition === undefined)
      reader.refuse(
        [...at, 'condition'],
        `${JSON.stringify(written)} is not a condition`,
        `write ${[...conditions.keys()].join(', or ')}`
      )
    const isRequired = reader.flag([...at, 'required']) !== false
    const awaited = condition && (isRequired ? condition : optionalConditions[condition])
    return { ...started(name, at), ...(awaited && { condition: awaited }), isRequired }
  }
  const dependencies = reader.isMap(path)
    ? reader.keys(path).map(readLongForm)
    : reader.items(path).map((item) => started(reader.text(item) ?? '', item))
  const links = reader
    .pairs([...service, 'links'], /:/)
    .map(([name, alias, at]) => ({ ...started(name, at), ...(alias !== null && { alias }) }))
  return [...dependencies, ...links]
}
