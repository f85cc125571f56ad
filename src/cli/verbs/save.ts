import { lstatSync, rmSync, statSync } from 'node:fs'
import { dirname, isAbsolute, join } from 'node:path'
import type { Service } from '#api/contract.ts'
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { decodeText } from '#core/base/text-file.ts'
import { frrPath, startedPath, steppedPath } from '#core/routing/config-paths.ts'
import { frrDaemons } from '#core/routing/frr.ts'
import { contentAt } from '#core/spec/line-ends.ts'
import { isFileContent } from '#topology/local-files.ts'
import { withFileContent, withFrrFile } from '#topology/output/edit.ts'
import { maxFilesBytes, maxScriptBytes } from '#core/spec/stored-files.ts'
import { isSameFrrConfig, withoutAddedLines } from '#topology/output/frr-config.ts'
import { printJson, printLine, reportLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { violinNameIn } from '#client/input/names.ts'
import type { SavedFolders } from '#client/lab-folder/save-folders.ts'
import { readOutput } from '#client/streams/entity-output.ts'
import {
  type FilesBeside,
  findTopologyFile,
  readTopologyPaths,
  readVariableNames,
  readVariablesOfName,
  topologyFilesIn,
  type TopologyPath
} from '#client/input/topology-file.ts'
import { jsonFlag, optionalArgument, setFlag, switchFlag, violinArgument } from '../base/flags.ts'
import { readFileAt, writeInside, writeUserFile } from '#client/base/user-file.ts'
import { lifecycleOf } from '../base/lifecycle.ts'
import { confirmOwner } from './save/confirm-owner.ts'
import { FormerVersions } from './save/former-versions.ts'

interface Saved {
  /** Written files, with the entities from which they come. */
  readonly files: readonly { readonly file: string; readonly entities: readonly string[] }[]
  /** Reasons why a part was not saved. */
  readonly skipped: readonly string[]
}

/** A running VIOLIN, and the topology to which it is saved. */
interface Saving {
  readonly service: Service
  readonly violin: string
  readonly topologyFile: string
  readonly paths: readonly TopologyPath[]
  readonly isRunning: (entity: string) => boolean
  readonly versions: FormerVersions
}

export const save: Command = defineCommand({
  docs: {
    brief: 'Write changes inside machines back to the topology',
    fullDescription:
      'Writes files that changed inside running machines back to the files of the topology, so that the next `up` begins with them: `files:`, `firewall:`, and the running configuration of FRR. For a router without `frr:`, saves the configuration that `write` in vtysh stored. For a lab of another tool, saves its shared folders in the folder of the lab.'
  },
  flags: {
    ...setFlag,
    ...jsonFlag,
    force: switchFlag('Use a topology with another name, as after `up --name`')
  },
  positional: [
    // A file in this place is also the one to save to.
    { ...violinArgument, parse: String },
    optionalArgument('DIR', 'The topology file or its folder (default: .)')
  ],
  async func({ json, force, set }, given, folder) {
    const name = await violinNameIn(this.service, given, new Map(set))
    const place = folder ?? (name === given ? '.' : given)
    await confirmOwner(this.service, name, { json })
    const info = statSync(place, { throwIfNoEntry: false })
    const lifecycle = lifecycleOf(this)
    const lab = await lifecycle.labOf(name)
    const isLab = (): boolean =>
      info?.isFile() === true
        ? readVariableNames(place, undefined) === null
        : info !== undefined && topologyFilesIn(place).length === 0
    lifecycle.keepInSync(lab)
    if ((lab.hasFolders || lab.hasMounts) && isLab()) return printLab(await lab.save(), name, json)
    const file = info?.isFile() === true ? place : findTopologyFile(place, `violin save ${name}`)
    const { entities, stale, name: running } = await this.service.show({ name })
    const variables = new Map([...readVariablesOfName(file, running), ...(set ?? [])])
    const { topology, paths, beside } = readTopologyPaths(file, variables)
    if (topology.name !== running && force !== true)
      throw new ViolinError(
        'refused',
        `${file} describes ${topology.name}, not ${running}`,
        'choose its folder, repeat the --set of `up`, or add --force if you applied this file with --name'
      )
    const isRunning = (entity: string): boolean =>
      entities.some(
        (one) => one.name === entity && one.state === 'running' && !stale.includes(one.host ?? '')
      )
    const stopped = topology.entities.filter(({ name: one, kind }) => kind !== 'jetway' && !isRunning(one))
    const versions = new FormerVersions(this.dir, file)
    const saving = { service: this.service, violin: name, topologyFile: file, paths, isRunning, versions }
    const own = await saveFiles(saving, beside)
    const generated = await saveGeneratedFrr(saving)
    const saved: Saved = {
      files: [...own.files, ...generated.files],
      skipped: [
        ...stopped.map(({ name: one }) =>
          entities.some((shown) => shown.name === one && stale.includes(shown.host ?? ''))
            ? `the host of ${one} does not answer`
            : `${one} is not running`
        ),
        ...own.skipped,
        ...(await describeNewFiles(
          this.service,
          name,
          paths.filter(({ entity }) => isRunning(entity))
        )),
        ...generated.skipped
      ]
    }
    printSaved(running, saved, json)
  }
})

function printSaved(violin: string, saved: Saved, json: boolean | undefined): void {
  if (json === true) return printJson(saved)
  for (const reason of saved.skipped) reportLine(`not saved: ${reason}`)
  for (const { file, entities } of saved.files) printLine(printable(`${file}: from ${entities.join(', ')}`))
  if (saved.files.length === 0) printLine(`${violin}: nothing changed`)
}

function printLab(
  { isComplete, files, skipped }: SavedFolders,
  violin: string,
  json: boolean | undefined
): void {
  printSaved(violin, { files, skipped }, json)
  if (!isComplete)
    throw new ViolinError(
      'refused',
      `shared files of ${violin} are not saved`,
      'correct the cause above, or use `violin cp`'
    )
}

/** The files of the image are older than the start, which a machine with `keep:` may not mark. After a clock step, new files can be older, too. */
const listFiles = `mark=${startedPath}; [ ! -e ${steppedPath} ] || [ ${steppedPath} -nt $mark ] || mark=${steppedPath}
find "$1" -xdev -type f $([ ! -e ${startedPath} ] || echo -newer $mark)`

/** Returns a line for each folder of `files:` to which a machine has added files. */
async function describeNewFiles(
  service: Service,
  violin: string,
  paths: readonly TopologyPath[]
): Promise<string[]> {
  const lines: string[] = []
  for (const [entity, own] of Map.groupBy(paths, (one) => one.entity)) {
    const known = new Set(own.map(({ path }) => path))
    for (const folder of new Set(own.flatMap((one) => one.folder ?? []))) {
      const argv = ['sh', '-c', listFiles, 'sh', folder]
      const output = await readOutput(service, { violin, entity, argv, maxBytes: maxScriptBytes })
      const added = Buffer.from(output ?? [])
        .toString()
        .split('\n')
        .filter((path) => path !== '' && !known.has(path))
      if (added.length === 0) continue
      const more = added.length > 1 ? ` and ${added.length - 1} more` : ''
      lines.push(`${added[0]}${more} of ${entity}: new; fetch new files with \`violin cp\``)
    }
  }
  return lines
}

/** Writes the files whose content changed in the entities. A file that several entities share must have changed in all. */
async function saveFiles(
  { service, violin, topologyFile, paths, isRunning, versions }: Saving,
  beside: FilesBeside
): Promise<Saved> {
  const files: { file: string; entities: readonly string[] }[] = []
  const skipped: string[] = []
  const fileOf = ({ local }: TopologyPath): string =>
    isFileContent(local) ? topologyFile : isAbsolute(local) ? local : join(dirname(topologyFile), local)
  const bySource = Map.groupBy(paths, (one) =>
    isFileContent(one.local) ? JSON.stringify(one.at) : fileOf(one)
  )
  for (const users of bySource.values()) {
    const first = users[0] as TopologyPath
    const isInline = isFileContent(first.local)
    const file = fileOf(first)
    const former = isInline ? Buffer.from(first.local) : beside.readFile(first.local).data
    const changed: { readonly user: TopologyPath; readonly data: Uint8Array }[] = []
    for (const user of users.filter(({ entity }) => isRunning(entity))) {
      const data = await readChange(service, violin, user.entity, user.path, former)
      if (typeof data === 'string') skipped.push(`${user.path} of ${user.entity} ${data}`)
      else if (data !== null) changed.push({ user, data })
    }
    if (changed[0] === undefined) continue
    const { user, data } = changed[0]
    const same = changed.filter((one) => Buffer.compare(one.data, data) === 0).map((one) => one.user)
    const entities = same.map(({ entity }) => entity)
    const others = users.filter((one) => !same.includes(one)).map(({ entity }) => entity)
    const content = isInline ? replaceContent(topologyFile, first, data) : data
    if (others.length > 0)
      skipped.push(
        `${user.path} changed in ${entities.join(', ')}, but not in the same way in ${others.join(', ')}; give each a file of its own`
      )
    else if (content === null)
      skipped.push(`a text of ${entities.join(', ')}: ${topologyFile} cannot contain it; put it into a file`)
    else {
      await versions.keep(file, isInline ? readFileAt(file, 'choose its folder') : former)
      await (isInline ? writeUserFile(file, content) : beside.writeFile(first.local, data))
      files.push({ file, entities })
    }
  }
  return { files, skipped }
}

/**
 * Returns the topology with the changed content of a file that stands in it. Null: another topology includes the file,
 * an anchor shares it, or the content is no text with lines.
 */
function replaceContent(topologyFile: string, { at, local }: TopologyPath, data: Uint8Array): string | null {
  const content = Buffer.from(data).toString()
  if (!isFileContent(content) || Buffer.compare(Buffer.from(content), data) !== 0) return null
  const yaml = decodeText(readFileAt(topologyFile, 'choose its folder'), topologyFile)
  return withFileContent(yaml, at, local, content)
}

/** Returns the new content of a file inside an entity; null: unchanged, a text: why it is not saved. */
async function readChange(
  service: Service,
  violin: string,
  entity: string,
  path: string,
  former: Uint8Array
): Promise<Uint8Array | null | string> {
  const isFrr = path === frrPath
  const argv = isFrr ? ['vtysh', '-c', 'show running-config'] : ['cat', path]
  const data = await readOutput(service, { violin, entity, argv, maxBytes: maxFilesBytes })
  if (data === null) return 'cannot be read'
  if (!isFrr)
    return [former, contentAt(path, former)].some((one) => Buffer.compare(data, one) === 0) ? null : data
  const running = withoutAddedLines(Buffer.from(data).toString('latin1'))
  const stored = Buffer.from(contentAt(path, former)).toString('latin1')
  if (isSameFrrConfig(running, stored)) return null
  // vtysh prints neither comments nor the statements of a daemon that does not run.
  const named = /^! daemons: .*$/m.exec(stored)?.[0] ?? ''
  const printed = frrDaemons(running)
  for (const daemon of frrDaemons(stored.replace(named, '')).filter((one) => !printed.includes(one))) {
    const ask = ['vtysh', '-d', daemon, '-c', 'show version']
    if ((await readOutput(service, { violin, entity, argv: ask, maxBytes: maxScriptBytes })) === null)
      return `would lose statements, because ${daemon} is not running; start it, or remove them from the file`
  }
  return Buffer.from(named === '' ? running : `${running}${named}\n`, 'latin1')
}

/** Saves the FRR configurations that VIOLIN generated and users changed, and adds them to the topology file. */
async function saveGeneratedFrr(saving: Saving): Promise<Saved> {
  const { service, violin, topologyFile: file, paths, isRunning, versions } = saving
  const saved: { file: string; entities: string[] }[] = []
  const skipped: string[] = []
  const own = new Set(paths.flatMap(({ path, entity }) => (path === frrPath ? [entity] : [])))
  for (const { entity, files } of await service.config({ name: violin })) {
    const generated = files.find(({ path }) => path === frrPath)
    if (generated === undefined || own.has(entity) || !isRunning(entity)) continue
    const data = await readOutput(service, {
      violin,
      entity,
      argv: ['cat', frrPath],
      maxBytes: maxScriptBytes
    })
    const text = data === null ? null : Buffer.from(data).toString('latin1')
    if (text === null || isSameFrrConfig(text, generated.text)) continue
    // Another topology in the folder can have a router of the same name.
    let local = `${entity}.frr.conf`
    // A link that leads nowhere takes the name, too.
    for (let copy = 2; lstatSync(join(dirname(file), local), { throwIfNoEntry: false }); copy++)
      local = `${entity}.${copy}.frr.conf`
    const former = readFileAt(file, 'choose its folder')
    const yaml = withFrrFile(decodeText(former, file), entity, local)
    if (yaml === null) {
      skipped.push(`the FRR configuration of ${entity}: ${file} does not list it under \`routers:\``)
      continue
    }
    await versions.keep(file, former)
    await writeInside(
      join(dirname(file), local),
      [dirname(file)],
      Buffer.from(withoutAddedLines(text), 'latin1')
    )
    await writeUserFile(file, yaml).catch((error: unknown) => {
      rmSync(join(dirname(file), local))
      throw error
    })
    saved.push({ file: join(dirname(file), local), entities: [entity] })
  }
  return { files: saved, skipped }
}
