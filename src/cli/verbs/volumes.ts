import { buildRouteMap, type RouteMap } from '@stricli/core'
import { ViolinError } from '#core/base/errors.ts'
import { listFirst } from '#core/base/list-first.ts'
import { showProgress } from '#client/base/progress.ts'
import { print, printJson, printLine, reportLine } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { defineCommand } from '../base/command.ts'
import { confirm, type Context } from '../base/context.ts'
import { jsonFlag, optionalArgument, textArgument, yesFlag } from '../base/flags.ts'

const maxNamed = 3

const list = defineCommand({
  docs: { brief: 'List the volumes on this host, and yours on other hosts' },
  flags: jsonFlag,
  positional: [optionalArgument('NAME', 'A VIOLIN, which may be deleted (default: all)')],
  async func({ json }, violin) {
    const found = await this.service.volumes(violin === undefined ? {} : { violin })
    if (json === true) return printJson(found)
    if (found.unreachable.length > 0) reportLine(`no answer from ${listFirst(found.unreachable, maxNamed)}`)
    if (found.volumes.length === 0) return printLine('no volumes')
    const rows = found.volumes.map((volume) => [
      `${volume.violin}/${volume.name}`,
      volume.host,
      `${Math.ceil(volume.bytes / 2 ** 20)} MiB`,
      listFirst(volume.machines, maxNamed) || '-'
    ])
    print(table(['volume', 'host', 'size', 'machines'], rows))
  }
})

const remove = defineCommand({
  docs: { brief: 'Move volumes that no machine mounts to the trash' },
  flags: { ...yesFlag, ...jsonFlag },
  positional: [textArgument('NAME[/VOLUME]', 'A volume, or all of a VIOLIN')],
  async func({ yes = false, json = false }, target) {
    const [violin = '', name] = target.split(/\/(.*)/)
    if (violin === '' || name === '')
      throw new ViolinError('usage', `${target} names no volume`, 'write it as NAME/VOLUME')
    await confirm(`remove the ${name === undefined ? 'unmounted volumes of' : 'volume'} ${target}?`, yes)
    await showProgress(
      this.service.removeVolumes({ violin, ...(name && { name }) }),
      json,
      `removing ${target}`
    )
  }
})

export const volumes: RouteMap<Context> = buildRouteMap({
  routes: { list, remove },
  defaultCommand: 'list',
  docs: { brief: 'List and remove volumes, which outlive their VIOLINs' }
})
