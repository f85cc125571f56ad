import { once } from 'node:events'
import { join } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import { printLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { optionalArgument, yesFlag } from '../base/flags.ts'
import { outsideQuestion } from '../host/confirm-access.ts'
import { EditedFile } from '#web/ui/edited-file.ts'
import { serveDashboard, defaultDashboardPort } from '#web/ui/server.ts'

export const ui: Command = defineCommand({
  docs: {
    brief: 'Serve the dashboard for a browser on this host',
    fullDescription:
      'Prints an address for your browser and serves the dashboard until Ctrl-C. From another computer, open a tunnel first: ssh -t -L 4788:127.0.0.1:4788 HOST'
  },
  flags: {
    port: {
      kind: 'parsed',
      parse: parsePort,
      default: String(defaultDashboardPort),
      placeholder: 'PORT',
      brief: 'Port on 127.0.0.1 (0: any free one)'
    },
    ...yesFlag
  },
  positional: [optionalArgument('FILE', 'Topology file to edit and save; it need not exist')],
  async func({ port, yes }, path) {
    const file = path === undefined ? undefined : new EditedFile(path)
    // Fails before the server starts if no daemon is running.
    await this.service.about({})
    await file?.permitOutside(outsideQuestion({ dir: this.dir, source: path, yes }))
    await using dashboard = await serveDashboard({
      service: this.service,
      api: join(this.dir, 'api.sock'),
      port,
      ...(file && { file }),
      opened: (address) => printLine(`opened; for another window: ${address}`)
    })
    printLine(`open ${dashboard.address}`)
    printLine('Ctrl-C ends the dashboard')
    await Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM'), once(process, 'SIGHUP')])
  }
})

function parsePort(text: string): number {
  const port = /^\d{1,5}$/.test(text) ? Number(text) : Infinity
  if (port > 65_535)
    throw new ViolinError('usage', `${text} is not a port`, 'choose a number from 0 to 65535')
  return port
}
