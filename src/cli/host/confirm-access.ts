/** Lists the outside files and the ports of this computer that a topology uses, and asks once for each of them. */
import { hash } from 'node:crypto'
import { statSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { parsePublishedPort } from '#core/spec/published-port.ts'
import type { Topology } from '#core/spec/spec.ts'
import { makeFolder, replaceFile } from '#process/durable.ts'
import { reportLine } from '#terminal/print.ts'
import { confirm } from '../base/context.ts'
import { canAsk } from '../base/questions.ts'

/** More files of one folder are only counted, so that they do not scroll the other lines away. */
const maxNamedFiles = 5

interface Access {
  /** The argument of `up`. */
  readonly source: string | undefined
  readonly topology: Topology
  /** Real paths. */
  readonly outsideFiles: readonly string[]
}

/** Stores the answer in the host's folder `dir`, where no download can bring one. Throws ViolinError `refused`. */
export async function confirmAccess(
  dir: string,
  { source = '.', topology, outsideFiles }: Access,
  flags: { readonly yes: boolean; readonly json: boolean }
): Promise<void> {
  const ports = topology.entities.flatMap(({ jetway }) => jetway?.ports ?? [])
  if (outsideFiles.length + ports.length === 0) return
  reportList(`${topology.name} reads files from outside its folder:`, describeFiles(outsideFiles))
  reportList(`${topology.name} opens ports of this host:`, ports.map(describePort))
  if (!flags.yes && !canAsk(flags)) return

  const path = join(dir, 'confirmed', hash('sha256', `${topology.name} ${folderOf(source)}`))
  const confirmed = new Set((await readFile(path, 'utf8').catch(() => '')).split('\n'))
  const wanted = [...outsideFiles, ...ports].map((item) => JSON.stringify(item))
  if (wanted.every((item) => confirmed.has(item))) return
  await confirm('Allow this?', flags.yes)
  try {
    await makeFolder(dirname(path), 0o700)
    await replaceFile(path, `${wanted.join('\n')}\n`, 0o600)
  } catch {
    // The next `up` asks again.
  }
}

function folderOf(source: string): string {
  const isFolder = statSync(source, { throwIfNoEntry: false })?.isDirectory() === true
  return resolve(isFolder ? source : dirname(source))
}

function reportList(heading: string, items: readonly string[]): void {
  if (items.length > 0) reportLine(heading)
  for (const item of items) reportLine(`  ${item}`)
}

function describeFiles(paths: readonly string[]): string[] {
  return [...Map.groupBy(paths, (path) => dirname(path))].flatMap(([folder, files]) =>
    files.length > maxNamedFiles ? `${files.length} files in ${folder} (\`violin plan\` lists them)` : files
  )
}

function describePort(text: string): string {
  const published = parsePublishedPort(text)
  if (published === null) return text
  const { address = 'all addresses', port, protocol, entity, target } = published
  return `${port}/${protocol} on ${address}, to ${entity}:${target}`
}
