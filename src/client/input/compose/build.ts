/** Builds the images of Compose services with docker, podman or buildah, and imports them. */
import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { nullOn, ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { imageNameOf, parseReference } from '#core/spec/image-reference.ts'
import { withImages } from '#importer/formats/compose/dockerfile.ts'
import type { ImageBuild } from '#importer/formats/compose/image-build.ts'
import { installRemedy } from '#process/programs.ts'
import { reportLine } from '#terminal/print.ts'
import { ProgressLine } from '#terminal/progress-line.ts'
import type { Host } from '../../base/host.ts'
import { runDaemonTask } from '../../base/program.ts'
import { readFileAt } from '../../base/user-file.ts'
import { type Builder, findBuilder, installedBuilders, queryTimeoutMs, runBuilder } from './builders.ts'

const imageId = /^(?:sha256:)?([0-9a-f]{64})$/m
const hostNetworkStep = /^[ \t]*RUN[ \t]+(?:--\S+[ \t]+)*--network=["']?host\b/im
const lineContinuation = /\\[ \t]*\r?\n/g
/** Errors of podman and buildah if a program that they need for RUN is missing or does not work. */
const runtimeFailure = /error running container: from .* creating container|slirp4netns|\bpasta\b.*not found/
/** Errors of Docker's classic builder, the default before Docker 23, for a Dockerfile that needs BuildKit. */
const needsBuildKit = /requires BuildKit|failed to parse platform : ""/
const maxQuotedLength = 300
/** Begins the second name of an imported image, which records its id in the builder. */
const idPrefix = 'id-'

/** Builds the images and imports them into the host. Throws ViolinError. */
export async function buildImages(host: Host, builds: readonly ImageBuild[], json: boolean): Promise<void> {
  if (builds.length === 0) return
  const builder = await findBuilder()
  if (typeof builder === 'string') return useImportedImages(host, builds, builder)
  for (const build of builds) {
    const id = await buildImage(builder, build, json)
    const isNew = await importImage(host, builder, id, build.image)
    if (isNew && !json) reportLine(`built the image ${build.image} with ${builder.name}`)
  }
}

/** Imports from a builder each image that the host lacks, or has from a builder, where the user may have rebuilt it. */
export async function importLocalImages(host: Host, references: readonly string[]): Promise<void> {
  const rows = await host.service.images({})
  for (const reference of references) {
    const row = rows.find(({ names, bytes }) => bytes !== null && names.includes(imageNameOf(reference)))
    if (row === undefined || row.names.some((name) => name.startsWith(idPrefix)))
      await importLocalImage(host, reference)
  }
}

/** Imports an image that docker, podman or buildah has locally. Returns whether one had it. */
export async function importLocalImage(host: Host, reference: string): Promise<boolean> {
  for (const builder of installedBuilders())
    for (const name of qualifiedNames(builder, reference)) {
      const found = await runBuilder(builder, [...builder.inspect, name], { timeoutMs: queryTimeoutMs })
      const id = imageId.exec(found.lastLines.join('\n'))?.[1]
      if (!found.succeeded || id === undefined) continue
      if (await importImage(host, builder, id, reference))
        reportLine(`imported the image ${reference} from ${builder.name}`)
      return true
    }
  return false
}

/**
 * Returns the full names that an image can have in a builder. Podman and buildah would match a short name with the images
 * of all registries. They add `localhost/` to the images that they build.
 */
function qualifiedNames({ name }: Builder, reference: string): string[] {
  const parsed = parseReference(reference)
  if (parsed === null) return []
  const { registry, repository, version } = parsed
  const full = `${registry}/${repository}${version.startsWith('sha256:') ? '@' : ':'}${version}`
  return name === 'docker' ? [full] : [`localhost/${reference}`, full]
}

/** Accepts the images that the host has, with a note. Throws ViolinError if it lacks one. */
async function useImportedImages(host: Host, builds: readonly ImageBuild[], reason: string): Promise<void> {
  const missing: ImageBuild[] = []
  for (const build of builds) if (!(await hasImage(host, [imageNameOf(build.image)]))) missing.push(build)
  if (missing.length > 0) {
    const services = missing.map(({ service }) => service).join(', ')
    const imports = missing.map(({ image }) => `\`violin image import FILE --as ${imageNameOf(image)}\``)
    throw new ViolinError(
      'tool-missing',
      `${services} cannot be built: ${reason}`,
      `set up one builder (${installRemedy('buildah')}), or build elsewhere and import what \`docker save\` writes: ${imports.join(', ')}`
    )
  }
  for (const { service, image } of builds)
    reportLine(
      `${service} is not built: ${reason}; it uses this host's ${image}, which can differ from its source`
    )
}

/** Returns the id of the image in the builder. Throws ViolinError. */
async function buildImage(builder: Builder, build: ImageBuild, json: boolean): Promise<string> {
  await using folder = await temporaryFolder()
  const idFile = join(folder.path, 'id')
  const args = [
    'build',
    ...builder.buildOptions,
    fileOption(builder, await prepareDockerfile(build, folder.path)),
    `--tag=${build.image}`,
    `--iidfile=${idFile}`,
    ...(build.target === undefined ? [] : [`--target=${build.target}`]),
    // In the environment, an argument such as LD_PRELOAD would change the builder itself.
    ...Object.entries(build.args).map(
      ([name, value]) => `--build-arg=${name}=${build.bases?.get(value) ?? value}`
    ),
    build.context
  ]
  const redact = redactorOf(build.args)
  const title = `building ${build.service} with ${builder.name}`
  using progress = new ProgressLine(json ? '' : title)
  const onLine = (line: string): void => progress.show(json ? '' : `${title}: ${redact(line)}`)
  // The reader of the Compose file has looked for a relative path in FROM there.
  const { succeeded, lastLines } = await runBuilder(builder, args, { onLine, cwd: build.context })
  progress.show('')
  // After a failure, the tag still names an older image.
  const id = imageId.exec((await readFile(idFile, 'utf8').catch(nullOn('ENOENT'))) ?? '')?.[1]
  if (succeeded && id !== undefined) return id
  const lines = lastLines.map(redact)
  for (const line of lines) reportLine(`  ${line}`)
  throw new ViolinError(
    'refused',
    `${builder.name} cannot build ${build.service}: ${errorIn(lines)}`,
    buildRemedy(builder, build, lastLines.join('\n'))
  )
}

function buildRemedy({ name }: Builder, { context }: ImageBuild, output: string): string {
  if (runtimeFailure.test(output))
    return `${name} cannot start containers here; install runc and slirp4netns, or the program that its output names`
  if (needsBuildKit.test(output))
    return "its Dockerfile needs BuildKit; set DOCKER_BUILDKIT=1, or install Docker's plugin buildx"
  if (/short-name .* did not resolve/.test(output))
    return 'add `unqualified-search-registries = ["docker.io"]` to registries.conf, or write the registry in FROM'
  return `correct its Dockerfile or the files in ${context}, and repeat the command`
}

/** Podman and buildah read the value as a line of CSV, so a comma in the path would name a second file. */
function fileOption({ name }: Builder, path: string): string {
  return name !== 'docker' && /[",\n]/.test(path)
    ? `--file="${path.replaceAll('"', '""')}"`
    : `--file=${path}`
}

/** Returns the path of the Dockerfile, and writes an inline or changed one to `folder`. Throws ViolinError if it must not be built. */
async function prepareDockerfile(build: ImageBuild, folder: string): Promise<string> {
  const { service, context, inlineDockerfile, dockerfile = join(context, 'Dockerfile') } = build
  const remedy = `correct \`build:\` of ${service}`
  if (!existsSync(context)) throw new ViolinError('usage', `the build context ${context} is missing`, remedy)
  const written = inlineDockerfile ?? new TextDecoder().decode(readFileAt(dockerfile, remedy))
  const text = withImages(written, build.bases ?? new Map())
  if (hostNetworkStep.test(text.replaceAll(lineContinuation, '')))
    throw new ViolinError(
      'refused',
      `the Dockerfile of ${service} has a step with the host's network`,
      'remove `--network=host`, or build the image yourself and replace `build:` with `image:`'
    )
  if (inlineDockerfile === undefined && text === written) return dockerfile
  const path = join(folder, 'Dockerfile')
  await writeFile(path, text)
  return path
}

/** Returns a function that replaces the values of build arguments in a line with their names. Builders print expanded steps. */
function redactorOf(args: ImageBuild['args']): (line: string) => string {
  const names = new Map(
    Object.entries(args).flatMap(([name, value]) => value.split(/[\r\n]/).map((part) => [part.trim(), name]))
  )
  names.delete('')
  if (names.size === 0) return (line) => line
  const longestFirst = [...names.keys()].toSorted((a, b) => b.length - a.length)
  const patterns = longestFirst.map((value) => {
    const literal = RegExp.escape(value)
    // A short value such as `1` is also a part of unrelated words.
    return value.length < 4 ? `(?<!\\w)${literal}(?!\\w)` : literal
  })
  const values = new RegExp(patterns.join('|'), 'g')
  return (line) => line.replaceAll(values, (value) => `$${names.get(value)}`)
}

/** Returns the line of a builder's output that states its error. */
function errorIn(lines: readonly string[]): string {
  const line = lines.findLast((one) => /^error\b/i.test(one)) ?? lines.at(-1) ?? 'it gives no reason'
  return printable(line.replace(/^error: /i, ''), maxQuotedLength)
}

/** Imports the image with this id as `reference`. Returns false if the host has it already. Throws ViolinError. */
async function importImage(host: Host, builder: Builder, id: string, reference: string): Promise<boolean> {
  const name = imageNameOf(reference)
  const alias = `${idPrefix}${id.slice(0, 24)}`
  if (await hasImage(host, [name, alias])) return false
  await using folder = await temporaryFolder()
  const path = join(folder.path, 'image.tar')
  const { succeeded, lastLines } = await runBuilder(builder, builder.save(id, path))
  if (!succeeded)
    throw new ViolinError(
      'refused',
      `${builder.name} cannot save the image ${reference}: ${errorIn(lastLines)}`,
      `if ${tmpdir()} is full, set TMPDIR to another folder; then repeat the command`
    )
  await runDaemonTask('import', host.dir, { file: reference, path, name, alias })
  return true
}

/** Returns whether one image of the host has all of these names. */
async function hasImage({ service }: Host, names: readonly string[]): Promise<boolean> {
  const rows = await service.images({})
  return rows.some((row) => row.bytes !== null && names.every((name) => row.names.includes(name)))
}

async function temporaryFolder(): Promise<{ readonly path: string } & AsyncDisposable> {
  const path = await mkdtemp(join(tmpdir(), 'violin-build-'))
  return { path, [Symbol.asyncDispose]: () => rm(path, { recursive: true, force: true }) }
}
