import type { CheckpointRow } from '#api/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import { print, printJson, printLine } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { warnOfFullTrash } from '#client/base/trash-notice.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { confirm } from '../base/context.ts'
import { showProgress } from '#client/base/progress.ts'
import {
  durationFlag,
  jsonFlag,
  optionalArgument,
  switchFlag,
  violinArgument,
  yesFlag
} from '../base/flags.ts'
import { lifecycleOf } from '../base/lifecycle.ts'

const flags = { ...yesFlag, timeout: durationFlag('Longest time to wait', '10m'), ...jsonFlag }

export const checkpoint: Command = defineCommand({
  docs: {
    brief: 'Save the state of a VIOLIN on all hosts at one instant',
    fullDescription:
      'Pauses the machines, and saves the files of those with `keep:`, and the disk and memory of those with `driver: qemu`. `violin rollback` returns to the checkpoint.'
  },
  flags: {
    list: switchFlag('List the checkpoints'),
    delete: switchFlag('Delete the checkpoint'),
    replace: switchFlag('Replace a checkpoint of this name'),
    ...flags
  },
  positional: [
    violinArgument,
    optionalArgument('CHECKPOINT', 'Its name (default: v and the version of the VIOLIN)')
  ],
  async func(
    { list = false, delete: deletes = false, replace = false, yes = false, json = false, timeout },
    violin,
    name
  ) {
    if (
      [list, deletes, replace].filter(Boolean).length > 1 ||
      (name === undefined ? deletes || replace : list)
    )
      throw new ViolinError(
        'usage',
        '--delete and --replace need the name of a checkpoint, and --list takes none',
        `use one of them, such as violin checkpoint ${violin} --list`
      )
    if (list) return printList(violin, await this.service.checkpoints({ violin }), json)
    if ((deletes || replace) && name !== undefined)
      await warnOfFullTrash(this.service, { violin, only: { kind: 'checkpoint', name } })
    if (deletes && name !== undefined) {
      await confirm(`delete the checkpoint ${name} of ${violin}?`, yes)
      return showProgress(this.service.deleteCheckpoint({ violin, name }), json, `deleting ${name}`)
    }
    const request = { violin, ...(name === undefined ? {} : { name }), replace, timeoutMs: timeout }
    await showProgress(this.service.checkpoint(request), json, `saving ${violin}`)
  }
})

export const rollback: Command = defineCommand({
  docs: {
    brief: 'Return a VIOLIN to a checkpoint',
    fullDescription:
      'Kept files go to the trash, and all other changes in its machines are lost. Machines with `driver: qemu` continue where they were. Those with `keep:` start again with the files of the checkpoint, and all others from their image.'
  },
  flags,
  positional: [violinArgument, optionalArgument('CHECKPOINT', 'The checkpoint (default: the last one)')],
  async func({ yes = false, json = false, timeout }, violin, given) {
    const rows = await this.service.checkpoints({ violin })
    const chosen = rows.findLast((row) => given === undefined || row.name === given)
    // Without such a checkpoint, the daemon refuses.
    if (chosen !== undefined) {
      await warnOfFullTrash(this.service, { violin, only: { kind: 'kept' } })
      await confirm(
        `return ${violin} to ${chosen.name}? Its machines lose all changes since ${timeOf(chosen)}, and those without \`keep:\` or \`driver: qemu\` all their files.`,
        yes
      )
    }
    const name = chosen?.name ?? given
    const request = { violin, ...(name === undefined ? {} : { name }), timeoutMs: timeout }
    await showProgress(await lifecycleOf(this).rollback(request), json, `rolling back ${violin}`)
  }
})

function printList(violin: string, rows: readonly CheckpointRow[], json: boolean): void {
  if (json) return printJson(rows)
  if (rows.length === 0) return printLine(`${violin} has no checkpoints`)
  const cells = rows.map((row) => [
    row.name,
    timeOf(row),
    `${Math.ceil(row.bytes / 2 ** 20)} MiB`,
    row.hosts.join(', ')
  ])
  print(table(['checkpoint', 'time', 'size', 'hosts'], cells))
}

function timeOf({ at }: CheckpointRow): string {
  return `${at.slice(0, 10)} ${at.slice(11, 19)} UTC`
}
