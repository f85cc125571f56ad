/** Writes the topology file for a Compose file. */
import { existsSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { writePrivateFile, writeUserFile } from '#client/base/user-file.ts'
import { type ComposeFile, OpenProject } from '#client/input/compose/open.ts'
import { readBeside } from '#client/input/topology-file.ts'
import type { ConfirmOutside } from '#client/input/used-files.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { MachineDriver } from '#core/spec/drivers.ts'
import type { Note } from '#importer/foreign.ts'
import { formatYaml } from '#topology/output/format.ts'

export interface ImportedCompose {
  readonly name: string
  readonly file: string
  /** The other files that it has written. */
  readonly files: readonly string[]
  readonly notes: readonly Note[]
}

export interface ImportPlaces {
  /** Returns the topology file for a VIOLIN, and the folder beside it for further files. */
  readonly placesOf: (name: string) => { readonly file: string; readonly folder: string }
  readonly driver: MachineDriver
  readonly force: boolean
  readonly confirmOutside: ConfirmOutside
}

/** Throws ViolinError. */
export async function importCompose(
  source: ComposeFile,
  { placesOf, driver, force, confirmOutside }: ImportPlaces
): Promise<ImportedCompose> {
  const open = new OpenProject(source)
  const { name } = open.project
  const { file, folder } = placesOf(name)
  const base = dirname(file)
  const { content, storage, builds, anyPorts } = open.convert(
    { base: resolve(base), filesFolder: folder, host: null, driverOf: () => driver },
    readBeside(source.folder, open.used)
  )
  const files = Array.from(storage.files.keys(), (path) => join(base, path))
  const existing = [file, ...files].find((path) => existsSync(path))
  if (!force && existing !== undefined)
    throw new ViolinError('refused', `${existing} already exists`, 'choose another with -o, or use --force')
  await open.used.permit(name, confirmOutside)
  for (const [path, { data }] of storage.files) await writePrivateFile(join(base, path), data)
  const { inherited, notes } = open.reader
  const write = open.used.hasPrivate || inherited.size > 0 ? writePrivateFile : writeUserFile
  await write(
    file,
    formatYaml(`From ${source.file}. \`violin up --local\` keeps all machines on one host.`, content)
  )
  const remarks = [
    ...(inherited.size === 0
      ? []
      : [`${file} has the values of your variables ${[...inherited].join(', ')}`]),
    ...builds.map(
      ({ service, image }) =>
        `build the image of ${service}, and import it: violin image import --as ${image} FILE`
    ),
    ...Array.from(anyPorts, (port) => `the port ${port} stands for any free port of the host`)
  ]
  return {
    name,
    file,
    files,
    notes: [...notes, ...remarks.map((text) => ({ file: source.file, line: 0, text }))]
  }
}
