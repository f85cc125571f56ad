/**
 * Puts the topology's files into a machine with `keep:`, for all drivers. The user's edits of such a file stay until the
 * topology changes or removes that file. Files that the host generates are written at every start.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { quote, withVariables } from '#core/base/shell.ts'
import { correctionCommands, correctionsFolder, isCorrection, isInstalled } from '#core/files/corrections.ts'
import { firstStartPath, stampsFolder } from '#core/files/kept-files.ts'
import type { MachineSpec } from '#core/run/machine-change.ts'
import type { EntityFile } from '#core/spec/spec.ts'
import { smallFileBytes } from '#core/spec/stored-files.ts'
import { fileStamp } from '#process/file-stamp.ts'
import { readShellFile } from '#process/shell-file.ts'
import type { IncomingCopy } from './contract.ts'
import { contentsMount } from './stored-files.ts'

/** Folder with the edits that each start has replaced, until the daemon has them in its trash (daemon/files/replaced-edits.ts). */
export const editsFolder = '/var/lib/violin/trash'
/** Folder in memory from which the script takes the files. */
const staging = '/run/violin/files'

const functions = withVariables(readShellFile('kept-setup.sh', import.meta.url), {
  stamps: stampsFolder,
  first_start: firstStartPath,
  edits_folder: editsFolder,
  staging_folder: staging,
  contents_mount: contentsMount
})

/** Returns the files to write into the machine, and the script (`sh -e`, with busybox) that then installs them. `contents`: the folder with its stored files. `seed`: the copy with which its kept files begin. */
export function keptSetup(
  { files, generated = [] }: Pick<MachineSpec, 'files' | 'generated'>,
  contents: string = '',
  seed?: Pick<IncomingCopy, 'files'>
): {
  readonly files: readonly EntityFile[]
  readonly script: string
} {
  // The last file with a path counts, as in other machines.
  const entries = [...new Map(files.filter(isInstalled).map((file) => [file.path, file])).values()].map(
    (file) => {
      const isGenerated =
        generated.includes(file.path) && files.find(({ path }) => path === file.path) === file
      return {
        file,
        isGenerated,
        digest: fileStamp(file, isGenerated ? null : stampedContent(file, contents))
      }
    }
  )
  const lacking = seed && new Set(seed.files.map(({ path }) => path))
  const install = (prefix: string, some: typeof entries): string[] => [
    `retire ${quote(prefix)} ${entries.map(({ digest }) => digest).join(' ')}`,
    ...some.map(({ file: { path, mode, stored }, isGenerated, digest }) => {
      const source = stored === undefined ? '' : ` ${stored.hash} ${mode.toString(8)}`
      const command = isGenerated ? 'write' : lacking?.has(path) === false ? 'adopt' : 'offer'
      return `${command} ${digest} ${quote(path)}${source}`
    })
  ]
  const corrections = entries.filter(({ file }) => isCorrection(file))
  const others = entries.filter(({ file }) => !isCorrection(file))
  const lines = [
    functions,
    ...(corrections.length === 0 ? [] : install(`${correctionsFolder}/`, corrections)),
    ...correctionCommands(files, 'own', contentsMount).map((command) => `[ -z "$has_run" ] || ${command}`),
    ...install('', others),
    `rm -rf ${staging}`
  ]
  return {
    files: entries.flatMap(({ file, digest }) =>
      file.stored === undefined ? [{ ...file, path: `${staging}/${digest}` }] : []
    ),
    script: `${lines.join('\n')}\n`
  }
}

/** A small file is stored or not depending on the other files of its entity, and must have the same stamp in both forms. */
function stampedContent({ data, stored }: EntityFile, contents: string): Uint8Array | string {
  if (stored === undefined) return data
  return stored.bytes <= smallFileBytes ? readFileSync(join(contents, stored.hash)) : stored.hash
}
