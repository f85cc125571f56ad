/** Detects the format of a lab and reads it. Labs are untrusted input, so all sizes are limited. */
import { existsSync, readdirSync, realpathSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { decodeText } from '#core/base/text-file.ts'
import { maxFilesBytes, parentFolders } from '#core/spec/stored-files.ts'
import {
  looksLikeContainerlab,
  namedPathsOf,
  readContainerlab
} from '#importer/formats/containerlab/containerlab.ts'
import { readCoreImn } from '#importer/formats/core/imn.ts'
import { looksLikeCoreXml, readCoreXml } from '#importer/formats/core/xml.ts'
import { readGns3 } from '#importer/formats/gns3/gns3.ts'
import type { Folder, ForeignLab, Notes } from '#importer/foreign.ts'
import { readGraphml } from '#importer/formats/graphml.ts'
import { katharaShared, readKathara } from '#importer/formats/kathara.ts'
import { readTopotest } from '#importer/formats/topotest.ts'
import { recordReads } from '#importer/recorded-folder.ts'
import { type BoundPaths, isFolder, labRemedy, readAround, readFolder, readInLab } from './lab-files.ts'
import type { UsedFiles } from './used-files.ts'
import { readZipFolder } from './zip-folder.ts'
import { readFileAt } from '../base/user-file.ts'

/** Maximum size of the main file of a lab; the largest graph of the Topology Zoo has half a MiB. */
const maxSourceBytes: number = 4 * 1024 * 1024

/** Says how a bound folder is read: as in {@link BoundPaths}, or with all its files. */
export type Reading = (bound: string) => keyof BoundPaths | 'copied'

/**
 * Reads a lab of any supported format, and adds the files that it reads to `used`. A containerlab file can bind the files
 * below `root`. Throws ViolinError.
 */
export function readSource(
  source: string,
  notes: Notes,
  root?: string,
  used?: UsedFiles,
  reading?: Reading
): ForeignLab {
  const path = isFolder(source) ? mainFileOf(source) : source
  const folder = dirname(path)
  // The readers report a link that leads nowhere, or out of the lab.
  if (existsSync(path)) used?.addMain(path)
  if (isKathara(path))
    return readKathara(
      readFolder(folder, used, boundPathsOf([katharaShared], reading)),
      folder,
      notes,
      basename(resolve(folder)),
      process.env['VIOLIN_KATHARA_IMAGE'] || undefined
    )
  if (/\.gns3p(?:roject)?$/i.test(path)) return readPortableGns3(path, notes)
  const data = path === source ? readFileAt(path, labRemedy, maxSourceBytes) : readFound(path)
  if (isGraph(path)) return readXml(decodeXml(data, path), path, notes)
  const text = decodeText(data, path)
  if (/\.gns3$/i.test(path))
    return readAsWhole(text, readFolder(folder, used), (files) => readGns3(text, path, files, folder, notes))
  if (/\.imn$/i.test(path)) return { ...readCoreImn(text, path, notes), input: text }
  if (isTopotest(path))
    return readAsWhole(text, readFolder(folder, used), (files) =>
      readTopotest(text, path, files, folder, notes)
    )
  if (isContainerlab(path, text)) {
    const bound = boundPathsOf(reading === undefined ? [] : namedPathsOf(text, path, process.env), reading)
    const files = root === undefined ? readFolder(folder, used, bound) : readAround(folder, root, used, bound)
    return readContainerlab(text, path, files, notes, process.env)
  }
  throw new ViolinError('usage', `${source} is not a supported lab`, labRemedy)
}

/** `named`: the paths that a lab names. */
function boundPathsOf(named: readonly string[], reading: Reading | undefined): BoundPaths {
  const pathsIn = (kind: keyof BoundPaths): string[] => {
    const folders = new Set(named.filter((path) => reading?.(path) === kind))
    return [...new Set(named)].filter((path) =>
      [path, ...parentFolders(path)].some((one) => folders.has(one))
    )
  }
  return { sampled: pathsIn('sampled'), mirrored: pathsIn('mirrored') }
}

function readXml(text: string, path: string, notes: Notes): ForeignLab {
  const read = looksLikeCoreXml(text.slice(0, 4_096)) ? readCoreXml : readGraphml
  return { ...read(text, path, notes), input: text }
}

/** Reads a lab whose reader does not divide its input among the nodes. */
function readAsWhole(text: string, files: Folder, read: (files: Folder) => ForeignLab): ForeignLab {
  const { folder, reads } = recordReads(files)
  return { ...read(folder), input: [text, reads] }
}

function readPortableGns3(path: string, notes: Notes): ForeignLab {
  const main = 'project.gns3'
  let folder: Folder
  let data: Uint8Array
  try {
    folder = readZipFolder(path, (file) => (file === main ? maxSourceBytes : maxFilesBytes))
    data = folder.read(main).data
  } catch (error: unknown) {
    throw new ViolinError(
      'usage',
      `${path} cannot be read: ${reasonOf(error)}`,
      `unpack it, and choose its ${main}`
    )
  }
  const text = decodeText(data, path)
  return readAsWhole(text, folder, (files) => readGns3(text, `${path}/${main}`, files, path, notes))
}

/** Returns the real path of the folder of a lab. */
export function labFolderOf(source: string): string {
  return realpathSync.native(isFolder(source) ? source : dirname(source))
}

/** Reads a lab from standard input, with the files of this folder; null: it is no lab. Throws ViolinError. */
export function readLabInput(data: Uint8Array, name: string, notes: Notes): ForeignLab | null {
  const head = new TextDecoder('latin1').decode(data.subarray(0, 4_096))
  if (/<graphml[\s>]|^\s*(?:<\?.*\s*)?<scenario[\s>]/.test(head))
    return readXml(decodeXml(data, name), name, notes)
  const text = decodeText(data, name)
  if (looksLikeContainerlab(text)) return readContainerlab(text, name, readFolder('.'), notes, process.env)
  if (!/^[\w.-]+\[\d+\]\s*=/m.test(text)) return null
  throw new ViolinError(
    'usage',
    `${name} is the lab.conf of a Kathará lab, which has more files`,
    'name its folder: violin up FOLDER'
  )
}

/** Returns whether a file has the name of a lab. That of containerlab can have any name. */
export function isNamedAsLab(path: string): boolean {
  return (
    isKathara(path) || isGraph(path) || isTopotest(path) || /\.(?:gns3|gns3p|gns3project|imn)$/i.test(path)
  )
}

export function isContainerlab(path: string, text: string): boolean {
  // In the flow style of YAML, the keys of a lab do not begin their lines.
  if (/\.clab\.ya?ml$/i.test(path) && /\btopology["']?\s*:\s*\{/.test(text)) return true
  return /\.(?:ya?ml|gotmpl)$/i.test(path) && looksLikeContainerlab(text)
}

function isKathara(path: string): boolean {
  return basename(path) === 'lab.conf'
}

function isTopotest(path: string): boolean {
  return /^test_.*\.py$/.test(basename(path))
}

function isGraph(path: string): boolean {
  return /\.(graphml|xml)$/i.test(path)
}

/** Returns the main files of the labs in a folder, except FRR's tests, which have the names of any tests in Python. */
export function labFilesIn(folder: string): string[] {
  const names = readdirSync(folder)
  if (names.includes('lab.conf')) return ['lab.conf']
  return names.filter((name) => /\.clab\.ya?ml$|\.(?:graphml|gns3|imn)$/.test(name))
}

function mainFileOf(folder: string): string {
  const labs = labFilesIn(folder)
  const found = labs.includes('lab.conf') ? labs : [...labs, ...readdirSync(folder).filter(isTopotest)]
  const [single] = found
  if (single !== undefined && found.length === 1) return join(folder, single)
  throw new ViolinError(
    'usage',
    `${folder} contains ${found.length === 0 ? 'no lab.conf and no *.clab.yml' : `${found.length} labs`}`,
    labRemedy
  )
}

/** Reads the main file that was found in the folder of a lab. */
function readFound(path: string): Uint8Array {
  try {
    return readInLab(path, dirname(path), maxSourceBytes).data
  } catch (error: unknown) {
    const what = `${path} cannot be read: ${reasonOf(error)}`
    throw new ViolinError('usage', what, 'name the file of the lab instead of its folder', { cause: error })
  }
}

/** Decodes XML by its byte-order mark or declaration. */
function decodeXml(data: Uint8Array, path: string): string {
  const head = new TextDecoder('latin1').decode(data.subarray(0, 200))
  const encoding = /^<\?xml[^>]*\sencoding\s*=\s*["']([\w.:-]+)["']/.exec(head)?.[1] ?? 'utf-8'
  if (/^utf-?(8|16)$/i.test(encoding)) return decodeText(data, path)
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(data)
  } catch {
    throw new ViolinError('usage', `${path} is not ${encoding}, which it declares`, 'save it as UTF-8')
  }
}
