/** Arranges the manual in the Debian package as in a checkout, so that its links and the paths in its commands work. */
import { mkdir, readdir, rename, symlink } from 'node:fs/promises'
import { join, relative } from 'node:path'

/** Moves the manual from the unpacked npm package in `program` to the new folder `doc`. */
export async function moveManual(program: string, doc: string): Promise<void> {
  await mkdir(doc, { recursive: true })
  const pages = (await readdir(program)).filter((name) => name.endsWith('.md'))
  for (const name of ['docs', 'config', 'python', ...pages])
    await rename(join(program, name), join(doc, name))
  // `violin demo` reads an example, `violin ui` serves the site, and systems can omit /usr/share/doc.
  await symlink(relative(doc, join(program, 'examples')), join(doc, 'examples'))
  await symlink(relative(doc, join(program, 'dist/site')), join(doc, 'html'))
}
