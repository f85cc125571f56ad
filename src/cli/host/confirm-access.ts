/** Lists the outside files and the ports of this computer that a topology uses, and asks once for each of them. */
import { hash } from 'node:crypto'
import { statSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import type { ConfirmOutside } from '#client/input/used-files.ts'
import { ViolinError } from '#core/base/errors.ts'
import { parsePublishedPort } from '#core/spec/published-port.ts'
import type { Topology } from '#core/spec/spec.ts'
import { makeFolder, replaceFile } from '#process/durable.ts'
import { reportLine } from '#terminal/print.ts'
import { confirm } from '../base/context.ts'
import { canAsk } from '../base/questions.ts'

/** More files of one folder are only counted, so that they do not scroll the other lines away. */
const maxNamedFiles = 5

interface Asking {
  /** The host's folder. It stores the answers, because no download can bring one there. */
  readonly dir: string
  /** The file or folder that the user has named. */
  readonly source: string | undefined
  readonly yes?: boolean | undefined
  readonly json?: boolean | undefined
}

/** Returns the question for outside files, which nothing gets without a yes. It throws ViolinError `refused`. */
export function outsideQuestion(asking: Asking): ConfirmOutside {
  return async (name, paths) => {
    reportList(`${name} reads files from outside its folder:`, describeFiles(paths))
    if (!(await askOnce(asking, name, paths)))
      throw new ViolinError('refused', `${name} needs your permission for these files`, 'give it with --yes')
  }
}

/** The same for the outside folders that machines can change. A yes for reading them does not count. */
export function writesQuestion(asking: Asking): ConfirmOutside {
  return async (name, folders) => {
    reportList(`${name} can change folders outside its own:`, folders)
    const items = folders.map((folder) => `write ${folder}`)
    if (!(await askOnce(asking, name, items)))
      throw new ViolinError(
        'refused',
        `${name} needs your permission to change these folders`,
        'give it with --yes, or add `:ro` to their binds'
      )
  }
}

/** Asks for the ports of a topology. A script only gets their list. Throws ViolinError `refused`. */
export async function confirmPorts(
  asking: Asking,
  { name, entities, untouched = [] }: Topology
): Promise<void> {
  const ports = entities.flatMap((one) => (untouched.includes(one.name) ? [] : (one.jetway?.ports ?? [])))
  reportList(`${name} opens ports of this host:`, ports.map(describePort))
  await askOnce(asking, name, ports)
}

/** Returns false if an item lacks a yes and nobody can be asked. Throws ViolinError `refused` after a no. */
async function askOnce(
  { dir, source = '.', yes = false, json }: Asking,
  name: string,
  items: readonly string[]
): Promise<boolean> {
  const path = join(dir, 'confirmed', hash('sha256', `${name} ${folderOf(source)}`))
  const stored = await readFile(path, 'utf8').catch(() => '')
  const confirmed = new Set(stored.split('\n'))
  const added = items.map((item) => JSON.stringify(item)).filter((line) => !confirmed.has(line))
  if (added.length === 0) return true
  if (!yes && !canAsk({ json })) return false
  await confirm('Allow this?', yes)
  try {
    await makeFolder(dirname(path), 0o700)
    await replaceFile(path, `${stored}${added.join('\n')}\n`, 0o600)
  } catch {
    // The next command asks again.
  }
  return true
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
