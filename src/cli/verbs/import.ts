import { existsSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { isMachine, machineDrivers } from '#core/spec/drivers.ts'
import { imagesOf } from '#importer/container.ts'
import { Notes } from '#importer/foreign.ts'
import { tooLarge } from '#importer/output/budget.ts'
import { violinNameOf, writeTopology } from '#importer/output/write.ts'
import { maxFileBytes } from '#topology/yaml/source.ts'
import { printJson, printLine, reportLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { reportNotes } from '#client/input/import-notes.ts'
import { labFolderOf, readSource } from '#client/input/import-source.ts'
import { UsedFiles } from '#client/input/used-files.ts'
import { findImages, pullImages } from '#client/input/lab-images.ts'
import { outsideQuestion } from '../host/confirm-access.ts'
import { importCompose } from './import-compose.ts'
import { openComposeFile, openComposeInput, readTopology } from '#client/input/topology-file.ts'
import { issueCertificates } from '#client/lab-folder/certificates.ts'
import {
  enumFlag,
  jsonFlag,
  labRootFlag,
  pullFlag,
  switchFlag,
  textArgument,
  textFlag,
  yesFlag
} from '../base/flags.ts'
import { writePrivateFile, writeUserFile, writeUserFolder } from '#client/base/user-file.ts'

const fileEnding = '.violin.yaml'

export const importVerb: Command = defineCommand({
  docs: {
    brief: 'Convert a lab of another tool',
    fullDescription:
      'Writes a topology file. SOURCE is a Compose file, a Kathará lab (a folder with lab.conf), a containerlab file (*.clab.yml), a GNS3 project (*.gns3, *.gns3project), a CORE scenario (*.xml, *.imn) or a GraphML file. What VIOLIN does not support is listed by kind, and completely with --json. `violin up SOURCE` imports and runs a lab in one step.'
  },
  flags: {
    output: textFlag('FILE', `The topology file to write (default: NAME${fileEnding} here)`),
    driver: enumFlag(machineDrivers, 'Driver of all machines (default: uml)'),
    force: switchFlag('Overwrite existing files'),
    ...yesFlag,
    ...labRootFlag,
    ...pullFlag,
    ...jsonFlag
  },
  aliases: { o: 'output' },
  positional: [textArgument('SOURCE', 'A folder or file of the lab')],
  async func({ output, driver, force = false, yes = false, pull, labRoot, json = false }, source) {
    const placesOf = (name: string): { file: string; folder: string } => {
      const file = output ?? `${name}${fileEnding}`
      return { file, folder: `${basename(file).replace(/(\.violin)?\.ya?ml$/, '')}.files` }
    }
    const confirmOutside = outsideQuestion({ dir: this.dir, source, yes, json })
    const compose = source === '-' ? await openComposeInput() : openComposeFile(source)
    if (compose !== null) {
      const imported = await importCompose(compose, {
        placesOf,
        driver: driver ?? 'uml',
        force,
        confirmOutside
      })
      for (const { file, line, text } of imported.notes)
        reportLine(printable(`${file}${line === 0 ? '' : `:${line}`}: ${text}`))
      const { lans, entities } = await readTopology(imported.file)
      const machines = entities.filter(isMachine).length
      if (json) return printJson({ ...imported, lans: lans.length, entities: machines })
      return printLine(`${imported.file}: ${machines} machines on ${lans.length} vLANs`)
    }
    const notes = new Notes()
    const used = new UsedFiles(labFolderOf(source))
    const lab = readSource(source, notes, labRoot, used)
    await used.permit(violinNameOf(lab), confirmOutside)
    const { file, folder } = placesOf(violinNameOf(lab))
    const getImages = pull === 'never' ? findImages(this.service) : pullImages(this)
    const written = writeTopology(lab, notes, {
      // `apply` would refuse the file without that image.
      givesTools: (await findImages(this.service)(['router'])).size === 0,
      missingImages: await getImages(imagesOf(lab)),
      filesFolder: folder,
      ...(driver === undefined ? {} : { driver })
    })
    if (written.yaml.length > maxFileBytes)
      throw tooLarge(lab, `a topology of ${written.yaml.length} bytes; the limit is ${maxFileBytes}`)
    const base = dirname(file)
    for (const path of [file, ...(written.files.size > 0 ? [join(base, folder)] : [])]) {
      if (!force && existsSync(path))
        throw new ViolinError('refused', `${path} already exists`, 'choose another with -o, or use --force')
    }
    // Any written file can have parts of any file of the lab.
    const { hasPrivate } = used
    const inFolder = Array.from(
      written.files,
      ([path, { data, mode }]) =>
        [relative(folder, path), { data, mode: hasPrivate ? mode & 0o700 : mode }] as const
    )
    const writeYaml = (): Promise<void> => (hasPrivate ? writePrivateFile : writeUserFile)(file, written.yaml)
    await (inFolder.length > 0 ? writeUserFolder(join(base, folder), inFolder, writeYaml) : writeYaml())
    const { lans, entities } = await readTopology(file)
    issueCertificates(lab, base, notes)
    reportNotes(notes)
    const files = [...written.files.keys()].map((path) => join(base, path))
    if (json)
      return printJson({
        name: written.name,
        file,
        files,
        lans: lans.length,
        entities: entities.length,
        notes: notes.all
      })
    const count = notes.all.length
    const notImported =
      count === 0 ? '' : `; ${count} ${count === 1 ? 'setting was' : 'settings were'} not imported, see above`
    printLine(`${file}: ${entities.length} machines on ${lans.length} vLANs${notImported}`)
  }
})
