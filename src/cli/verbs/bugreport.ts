import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { buildCommand, type Command } from '@stricli/core'
import { programPath } from '#process/programs.ts'
import { run } from '#process/spawn.ts'
import { printJson, printLine } from '#terminal/print.ts'
import type { Context } from '../base/context.ts'
import { collectReport } from '../base/report.ts'
import { type JsonFlag, jsonFlag } from '../base/flags.ts'
import { writeUserFile } from '#client/base/user-file.ts'

const leftOut = [
  'keys and invites',
  'topology files and records',
  'values of variables',
  'images',
  'consoles and files of machines'
]

export const bugreport: Command<Context> = buildCommand<JsonFlag, [file?: string], Context>({
  docs: {
    brief: 'Pack logs, settings and states of this host into one file',
    fullDescription: `Packs logs, settings and states of this host into one file for a bug report. Left out: ${leftOut.join(', ')}. Names and addresses of hosts and machines are in it.`
  },
  parameters: {
    flags: jsonFlag,
    positional: {
      kind: 'tuple',
      parameters: [
        {
          parse: String,
          optional: true,
          placeholder: 'FILE',
          brief: 'Where to write it (default: violin-bugreport-TIME.tar.gz here)'
        }
      ]
    }
  },
  async func({ json }, file) {
    const time = new Date().toISOString().slice(0, 19).replaceAll(/[-:]/g, '')
    const path = resolve(file ?? `violin-bugreport-${time}.tar.gz`)
    const folder = await mkdtemp(join(tmpdir(), 'violin-bugreport-'))
    try {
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
    } finally {
      await rm(folder, { recursive: true, force: true })
    }
  }
})
