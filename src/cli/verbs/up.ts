import type { Show } from '#api/results.ts'
import { hasOwnHostsFile } from '#core/routing/config-paths.ts'
import { emphasis, line, print, styled, type Styled } from '#terminal/print.ts'
import type { Command } from '../base/command.ts'
import { ensureHost } from '../base/setup.ts'
import { maxListed } from '../host/brief-progress.ts'
import { firstCommand } from '../host/first-command.ts'
import { typedCommand } from '../host/typed-command.ts'
import { applyCommand } from './apply.ts'
import { entityTable } from './show.ts'

export const up: Command = applyCommand(
  {
    brief: 'Run a topology file, and set up this host if necessary',
    fullDescription:
      'Creates or changes a VIOLIN to match a topology file, a Compose file, or a lab of Kathará, containerlab, GNS3 or CORE. Unlike `apply`, it first does what is missing: it creates a mesh with this host, starts the daemon or its systemd service, and gets the images `router` and `host` from members or builds them. To use an existing mesh, run `violin join --start TOKEN` first.'
  },
  {
    setUp: (context) => ensureHost(context, { anyPort: true }),
    async printSummary({ service, dir }, { name, entities }) {
      const hasNames = !entities.some(hasOwnHostsFile)
      print(summary(await service.show({ name }), typedCommand(dir), hasNames))
    }
  }
)

function summary(show: Show, violin: string, hasNames: boolean): Styled {
  const { name, entities } = show
  const omitted = entities.length - maxListed
  const first = firstCommand(show, hasNames) ?? `wait ${name}`
  return styled(
    line(),
    entityTable({ entities: entities.slice(0, maxListed) }),
    ...(omitted > 0 ? [line(`and ${omitted} more: ${violin} show ${name}`)] : []),
    line(),
    line(emphasis('bold', 'Try')),
    line(`  ${violin} ${first}`),
    line(`  ${violin} ui`),
    line(emphasis('bold', 'Remove it')),
    line(`  ${violin} down ${name}`)
  )
}
