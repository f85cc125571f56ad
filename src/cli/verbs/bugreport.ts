import { mkdir, mkdtempDisposable, readFile, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { programPath } from '#process/programs.ts'
import { run } from '#process/spawn.ts'
import { printJson, printLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { collectReport } from '../base/report.ts'
import { jsonFlag, optionalArgument } from '../base/flags.ts'
import { writeUserFile } from '#client/base/user-file.ts'

const leftOut = [
  'keys and invites',
  'topology files and records',
  'values of variables',
  'images',
  'consoles and files of machines'
]

export const bugreport: Command = defineCommand({
  docs: {
    brief: 'Pack logs, settings and states of this host into one file',
    fullDescription: `Packs logs, settings and states of this host into one file for a bug report. Left out: ${leftOut.join(', ')}. Names and addresses of hosts and machines are in it.`
  },
  flags: jsonFlag,
  positional: [optionalArgument('FILE', 'Where to write it (default: violin-bugreport-TIME.tar.gz here)')],
  async func({ json }, file) {
    const time = new Date().toISOString().slice(0, 19).replaceAll(/[-:]/g, '')
    const path = resolve(file ?? `violin-bugreport-${time}.tar.gz`)
    await using temporary = await mkdtempDisposable(join(tmpdir(), 'violin-bugreport-'))
    const folder = temporary.path
    const files = await collectReport(this)
    for (const [name, text] of files) {
      await mkdir(dirname(join(folder, 'files', name)), { recursive: true, mode: 0o700 })
      await writeFile(join(folder, 'files', name), text)
    }
    const archive = join(folder, 'archive')
    await run(programPath('tar'), ['-czf', archive, '-C', join(folder, 'files'), '.'])
    await writeUserFile(path, await readFile(archive), 0o600)
    if (json === true) return printJson({ file: path, files: [...files.keys()], leftOut })
    printLine(`${path} has ${files.size} files: ${[...files.keys()].join(', ')}`)
    printLine(`left out: ${leftOut.join(', ')}; names and addresses of hosts and machines are in it`)
  }
})
