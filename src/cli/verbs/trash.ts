import { pipeline } from 'node:stream/promises'
import { buildRouteMap, type RouteMap } from '@stricli/core'
import type { Progress } from '#api/results.ts'
import type { TrashList } from '#api/trash.ts'
import { ViolinError } from '#core/base/errors.ts'
import { listFirst } from '#core/base/list-first.ts'
import { print, printJson, printLine, reportLine } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { defineCommand } from '../base/command.ts'
import { confirm, type Context } from '../base/context.ts'
import { showProgress } from '#client/base/progress.ts'
import { receiveFolder, rethrow } from '#client/streams/copy.ts'
import { durationFlag, jsonFlag, optionalArgument, textArgument, yesFlag } from '../base/flags.ts'

const maxNamed = 5
const whichArgument = optionalArgument('ID|NAME', 'An item, or all items of a VIOLIN (default: all)')

const list = defineCommand({
  docs: { brief: 'List the trash of this host, and your items on other hosts' },
  flags: jsonFlag,
  positional: [whichArgument],
  async func({ json }, which) {
    const found = await this.service.trash(which === undefined ? {} : { which })
    if (json === true) return printJson(found)
    reportUnreachable(found)
    if (found.items.length === 0)
      return printLine(which === undefined ? 'the trash is empty' : `the trash has nothing of ${which}`)
    const rows = found.items.map(({ id, violin, kind, name, host, bytes, at }) => [
      id,
      violin,
      kind,
      name,
      host,
      `${Math.ceil(bytes / 2 ** 20)} MiB`,
      `${at.slice(0, 10)} ${at.slice(11, 19)} UTC`
    ])
    print(table(['id', 'violin', 'kind', 'name', 'host', 'size', 'time'], rows))
  }
})

const restore = defineCommand({
  docs: {
    brief: 'Bring an item back',
    fullDescription:
      'Kept files return to their machine, or to NAME/MACHINE. It restarts, and its present files go to the trash. A volume replaces the mounted one of its name, or NAME/VOLUME. A checkpoint returns to its VIOLIN, or to NAME/CHECKPOINT. Results return to their class, or to a new CLASS. A shared folder, the changed files of a machine without `keep:`, or replaced edits are copied to a new folder, by default ./ID.'
  },
  flags: { timeout: durationFlag('Longest time to wait for the machine', '10m'), ...jsonFlag },
  positional: [
    textArgument('ID', 'An item of `violin trash`'),
    optionalArgument('TARGET', 'NAME/MACHINE, NAME/VOLUME, NAME/CHECKPOINT, CLASS or a new folder')
  ],
  async func({ timeout, json = false }, id, target) {
    const kind = (await this.service.trash({ which: id })).items.find((item) => item.id === id)?.kind
    const [violin, name] = target?.split(/\/(.*)/) ?? []
    const steps =
      kind === 'shared' || kind === 'changes' || kind === 'edits'
        ? copyOut(this, id, target ?? id)
        : this.service.restoreTrash({
            id,
            ...(violin && { violin }),
            ...(name && { name }),
            timeoutMs: timeout
          })
    await showProgress(steps, json, `restoring ${id}`)
  }
})

const empty = defineCommand({
  docs: { brief: 'Delete the items that `violin trash` lists, for good' },
  flags: { ...yesFlag, ...jsonFlag },
  positional: [whichArgument],
  async func({ yes = false, json }, which) {
    if (!yes && !process.stdin.isTTY)
      throw new ViolinError('refused', 'emptying the trash cannot be undone', 'confirm it with --yes')
    await confirm(`delete ${which ?? 'all items'} from the trash for good?`, yes)
    const deleted = await this.service.emptyTrash(which === undefined ? {} : { which })
    if (json === true) return printJson(deleted)
    reportUnreachable(deleted)
    printLine(`deleted ${deleted.items.length === 1 ? '1 item' : `${deleted.items.length} items`}`)
  }
})

export const trash: RouteMap<Context> = buildRouteMap({
  routes: { list, restore, empty },
  defaultCommand: 'list',
  docs: { brief: 'List, restore and empty the deleted files of machines' }
})

async function* copyOut({ service }: Context, id: string, folder: string): AsyncGenerator<Progress> {
  const bytes = async function* (): AsyncGenerator<Buffer> {
    for await (const { data } of service.readTrash({ id })) yield Buffer.from(data, 'base64')
  }
  await receiveFolder(folder, (archive) => pipeline(bytes, archive, { end: false }), reportLine).catch(
    rethrow
  )
  yield { kind: 'done', text: `copied the files to ${folder}` }
}

function reportUnreachable({ unreachable }: TrashList): void {
  if (unreachable.length > 0) reportLine(`no answer from ${listFirst(unreachable, maxNamed)}`)
}
