/** Reads the scripts with which a lab configures its machines from outside, as by `docker exec`. */
import { lstat, readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { maxSearchedBytes } from '#core/run/kernel-needs.ts'
import type { EntityFile } from '#core/spec/spec.ts'

/** Other folders can be other labs. */
const scriptFolders = ['.', 'scripts', 'bin']
const maxScripts = 64

/** Skips what it cannot read, because the scripts only add warnings. */
export async function readLabScripts(lab: string): Promise<EntityFile[]> {
  const scripts: (EntityFile & { readonly data: Buffer })[] = []
  for (const folder of scriptFolders) {
    const names = await readdir(join(lab, folder)).catch((): string[] => [])
    for (const name of names.filter((one) => /^[\w.-]+\.sh$/.test(one)).slice(0, maxScripts)) {
      const path = join(folder, name)
      const info = await lstat(join(lab, path)).catch(() => null)
      if (info?.isFile() !== true || info.size > maxSearchedBytes) continue
      scripts.push({
        path,
        mode: info.mode,
        data: await readFile(join(lab, path)).catch(() => Buffer.alloc(0))
      })
    }
  }
  // One script often defines the function with which the others enter machines.
  return scripts.some(({ data }) => /docker|kathara|clab|containerlab/.test(data.toString())) ? scripts : []
}
