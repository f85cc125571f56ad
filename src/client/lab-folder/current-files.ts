/** Reads the present files of a lab's folder for the record, so that a machine with new folders begins with them. */
import { isFileVersion } from '#core/files/file-versions.ts'
import { isInBind, type MachineBind } from '#core/files/lab-binds.ts'
import { labMarkPrefix } from '#core/run/shared-folders.ts'
import type { EntityFile, SharedFolder, TopologyEntity } from '#core/spec/spec.ts'
import { isEntityPath } from '#core/spec/stored-files.ts'
import { emptyFolders, filesIn, fitsLab, withBoundFiles } from './bound-files.ts'
import { isBlocked, isLinkMode } from './entries.ts'
import { LocalFolder } from './local-folder.ts'

/** Throws the system's errors. */
export function withCurrentBinds(
  lab: string,
  entity: TopologyEntity,
  binds: readonly MachineBind[]
): TopologyEntity {
  return withBoundFiles(entity, binds, (bind) => {
    const files = readAgain(new LocalFolder(lab, bind.source, { inside: bind.path }), filesIn(entity, bind))
    return files.filter(({ path }) => isInBind(bind, bind.path + path))
  })
}

/** Returns a shared folder that begins again. Throws the system's errors. */
export function currentFolder(lab: string, source: string, folder: SharedFolder): SharedFolder {
  return { ...folder, files: readAgain(new LocalFolder(lab, source), folder.files) }
}

/** Returns the plain files of a folder, and those of `former` that it cannot replace. The mirror brings all others. */
function readAgain(local: LocalFolder, former: readonly EntityFile[]): EntityFile[] {
  if (!fitsLab(local.list())) return [...former]
  const { entries } = local.read()
  const current = [...entries].flatMap(([path, { version, mode }]) =>
    !isFileVersion(version) || isLinkMode(mode)
      ? []
      : { path, mode: (mode & 0o100) === 0 ? 0o644 : 0o755, data: local.contentOf(path) }
  )
  const staying = former.filter(({ path }) => path.startsWith(labMarkPrefix) || isBlocked(entries, path))
  return [...staying, ...emptyFolders(entries), ...current].filter(({ path }) => isEntityPath(path))
}
