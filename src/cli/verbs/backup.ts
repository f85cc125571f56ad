import { resolve } from 'node:path'
import { formatMoment } from '#client/base/moment.ts'
import { isServing } from '#api/client.ts'
import type { Recovery, RecoverySummary, RestoredViolins } from '#api/recovery.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { printJson, printLine, reportLine } from '#terminal/print.ts'
import { withProgressLine } from '#terminal/progress-line.ts'
import { type Command, defineCommand } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import { runDaemonTask } from '#client/base/program.ts'
import { startDaemon } from '../base/setup.ts'
import { isMember } from '#client/base/systemd.ts'
import { askPassphrase, readPassphrase } from '../base/passphrase.ts'
import { announceFlag, jsonFlag, listenFlag, switchFlag, textArgument, textFlag } from '../base/flags.ts'

const notInFile = 'not in the file: images, and the files of machines (`keep:`, `snapshot:`)'

const passphraseFlag = {
  'passphrase-file': textFlag('PATH', 'File with the passphrase in its first line, or - for standard input')
} as const

const fileArgument = textArgument('FILE', 'The recovery file')

export const backup: Command = defineCommand({
  docs: {
    brief: 'Write the recovery file of this host',
    fullDescription:
      'The file has the keys, settings, private networks, VIOLINs and classes of this host, but no images and no files of machines. The daemon may run or not. Keep the file on another machine.'
  },
  flags: {
    encrypt: switchFlag('Ask for a passphrase, and encrypt the file'),
    ...passphraseFlag,
    force: switchFlag('Replace an existing file'),
    ...jsonFlag
  },
  positional: [fileArgument],
  async func({ 'passphrase-file': source, encrypt = false, force = false, json = false }, path) {
    const file = absolute(path)
    const passphrase =
      source === undefined ? (encrypt ? await askPassphrase(file, true) : null) : await readPassphrase(source)
    const state = (await isServing(this.dir)) ? await this.service.storedState({}) : null
    const written = await runDaemonTask('backup', this.dir, { file, passphrase, force, state })
    if (json) return printJson(written)
    const violins = written.violins.length === 0 ? '' : `, with ${written.violins.join(', ')}`
    printLine(`wrote the recovery file of ${written.name} to ${file}${violins}`)
    printClasses(written)
    printLine(notInFile)
    if (written.withoutFiles !== undefined)
      printLine(
        `not in the file: large files of ${written.withoutFiles.join(', ')}; keep the folder of the topology`
      )
    if (!written.hasRootKey)
      printLine('the root key of the mesh is not in the file, because this host does not have it')
    printLine(
      written.isEncrypted
        ? 'keep it on another machine; without the passphrase it cannot be restored'
        : 'keep it secret, on another machine: its reader can act as this host (--encrypt sets a passphrase)'
    )
  }
})

export const restore: Command = defineCommand({
  docs: {
    brief: 'Restore a lost host, or become its successor',
    fullDescription:
      'In a folder without a host, restores the host of the file and starts its daemon; the old host must be off. On another member of the same mesh, takes over the owner keys, VIOLINs and admin rights of the lost host. Revoke the lost host only afterwards.'
  },
  flags: { ...passphraseFlag, ...listenFlag, ...announceFlag, ...jsonFlag },
  positional: [fileArgument],
  async func({ 'passphrase-file': source, json = false, ...addresses }, path) {
    const file = absolute(path)
    const isSuccessor = isMember(this.dir)
    if (isSuccessor && (addresses.listen !== undefined || addresses.announce !== undefined))
      throw new ViolinError(
        'usage',
        `the host in ${this.dir} keeps its addresses`,
        'omit --listen and --announce'
      )
    const read = (passphrase: string | null): Promise<Recovery | null> =>
      runDaemonTask('read-backup', this.dir, { file, passphrase })
    const content =
      (await read(source === undefined ? null : await readPassphrase(source))) ??
      ((await read(await askPassphrase(file, false))) as Recovery)
    if (isSuccessor) return succeed(this, file, content, json)
    const restoring = runDaemonTask('restore', this.dir, { file, content, ...addresses })
    const host = await withProgressLine('asking the mesh about the host', restoring)
    if (!json)
      printLine(`restored ${host.name} (${host.id}) from its backup of ${host.writtenAt.slice(0, 10)}`)
    await startDaemon(this.dir).catch((error: unknown) => {
      const { code, message, remedy } = errorData(error)
      throw new ViolinError(
        code,
        `${host.name} is restored, but its daemon did not start: ${message}`,
        remedy
      )
    })
    const restored = await withProgressLine(
      'asking members for newer records',
      this.service.restoredViolins({})
    )
    if (json) return printJson({ kind: 'restored', ...host, ...restored })
    printClasses(host)
    printViolins(restored)
  }
})

async function succeed({ service }: Context, file: string, content: Recovery, json: boolean): Promise<void> {
  const result = await withProgressLine('taking over', service.succeed({ file, content }))
  if (json) return printJson({ kind: 'successor', ...result })
  const { name, role, hasRootKey, waiting, retire } = result
  const rights = role === 'admin' ? `, and an admin ${hasRootKey ? 'with' : 'without'} its root key` : ''
  printLine(`this host is the successor of ${name}${rights}`)
  printClasses(result)
  printViolins(result)
  for (const warning of result.warnings) reportLine(`warning: ${warning}`)
  printLine('write a new recovery file of this host: violin backup FILE')
  const when = waiting.length === 0 ? '' : 'when no VIOLIN waits any more, '
  printLine(`${when}retire ${name}${role === 'admin' ? '' : ' on an admin'}: violin revoke ${retire}`)
}

function printClasses({ classes = [], writtenAt }: RecoverySummary): void {
  if (classes.length > 0)
    printLine(`classes, with all results until ${formatMoment(Date.parse(writtenAt))}: ${classes.join(', ')}`)
}

function printViolins({ violins, waiting }: RestoredViolins): void {
  if (violins.length > 0) printLine(`it owns ${violins.join(', ')}`)
  for (const { name, hosts } of waiting)
    reportLine(
      `${name} waits until ${hosts.slice(0, 5).join(' or ')} confirms its version; start or upgrade that host, or revoke it if it is gone`
    )
  printLine(notInFile)
}

function absolute(path: string): string {
  if (path !== '-') return resolve(path)
  throw new ViolinError('usage', 'a recovery file cannot be standard input or output', 'name a file')
}
