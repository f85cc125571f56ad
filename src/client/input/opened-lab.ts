/** Reads a lab of another tool in two steps: with samples of its bound folders, and then with the files that its record needs. */
import { takesChanges } from '#core/files/lab-paths.ts'
import type { Topology } from '#core/spec/spec.ts'
import { type ForeignLab, Notes } from '#importer/foreign.ts'
import { boundSourcesOf, type LabMounts, mirroredSourcesOf } from '#importer/formats/lab-mounts.ts'
import type { ParseOptions } from '#topology/parse.ts'
import { labFolderOf, type Reading, readSource } from './import-source.ts'
import { LabTooLargeError } from './lab-files.ts'
import { createMounted, type MountedLab } from './lab-mounts.ts'
import { type ConfirmOutside, UsedFiles } from './used-files.ts'

export interface OpenedLab {
  readonly lab: ForeignLab
  /** Its name in messages. */
  readonly source: string
  readonly notes: Notes
  /** Absent: it came from standard input. */
  readonly folder?: string
  readonly used: UsedFiles
  /** Reads the lab again. Absent: `lab` has the files of all its folders. */
  readonly reopen?: (reading: Reading) => OpenedLab
}

export interface FolderOptions extends Pick<ParseOptions, 'driver'> {
  /** Adapts a lab to its running VIOLIN, whose shared folders follow the lab's folder; absent: they are only copies. */
  readonly followLab?: (next: Topology, lab: ForeignLab) => Promise<Topology>
  /** The machines of a lab get private copies of its folders, whatever `followLab` and `mountLab` say. */
  readonly copiesLab?: boolean | undefined
  /** Returns the folders that the `netns` machines of a lab mount; absent: none. */
  readonly mountLab?: (lab: MountedLab, notes: Notes) => Promise<LabMounts | undefined>
  /** Writes the certificates of a lab to its folder, and creates the folders that it mounts; absent: nothing is written. */
  readonly issuesCertificates?: true
}

/** Returns whether the bound folders of a lab are mounted or mirrored. */
export function followsFolders({ followLab, copiesLab }: FolderOptions): boolean {
  return followLab !== undefined && copiesLab !== true
}

/** `isSampled`: {@link withBoundFolders} follows. Throws ViolinError. */
export function importLab(source: string, labRoot: string | undefined, isSampled: boolean): OpenedLab {
  const folder = labFolderOf(source)
  const used = new UsedFiles(folder)
  const read = (reading?: Reading): OpenedLab => {
    const notes = new Notes()
    return { lab: readSource(source, notes, labRoot, used, reading), source, notes, folder, used }
  }
  if (!isSampled) return read()
  return { ...read((bound) => (takesChanges(bound) ? 'sampled' : 'copied')), reopen: read }
}

/** Chooses the mounts of a lab that has only samples of its bound folders, and reads the other folders. Throws ViolinError. */
export async function withBoundFolders(
  sampled: OpenedLab,
  { name, missingImages }: Pick<MountedLab, 'name' | 'missingImages'>,
  options: FolderOptions & { readonly confirmOutside?: ConfirmOutside | undefined }
): Promise<OpenedLab & { readonly mounts?: LabMounts | undefined }> {
  const { lab, folder, reopen } = sampled
  if (reopen === undefined || folder === undefined) return sampled
  const notes = new Notes()
  const mountLab = options.driver === 'netns' ? options.mountLab : undefined
  const mounts = await mountLab?.({ lab, name, folder, missingImages }, notes)
  const mounted = mounts?.sources ?? new Set()
  const opened = boundSourcesOf(lab).every((source) => mounted.has(source))
    ? sampled
    : readUnmounted(reopen, mounted, mirroredSourcesOf(lab, missingImages))
  await opened.used.permit(name, options.confirmOutside)
  for (const note of notes.all) opened.notes.add(note, 'files', note.text)
  if (mounts !== undefined && options.issuesCertificates) createMounted(mounts)
  return { ...opened, mounts }
}

/** The record gets the files of mirrored folders if they fit, because a machine may have to start while its mirror is off. */
function readUnmounted(
  reopen: (reading: Reading) => OpenedLab,
  mounted: ReadonlySet<string>,
  mirrored: ReadonlySet<string>
): OpenedLab {
  const read = (ofMirrored: ReturnType<Reading>): OpenedLab =>
    reopen((bound) => {
      if (mounted.has(bound)) return 'sampled'
      return mirrored.has(bound) ? ofMirrored : 'copied'
    })
  try {
    return read('mirrored')
  } catch (error: unknown) {
    if (error instanceof LabTooLargeError) return read('sampled')
    throw error
  }
}
