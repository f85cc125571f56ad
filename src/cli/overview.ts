/** The output of `violin` without arguments: all commands, in the order in which people need them. */
import type { Application } from '@stricli/core'
import { emphasis, line, lines, styled, type Styled } from '#terminal/print.ts'
import type { Context } from './base/context.ts'

const groups: readonly { readonly title: string; readonly verbs: readonly string[] }[] = [
  { title: 'First steps', verbs: ['up', 'status', 'logs', 'down'] },
  {
    title: 'This host',
    verbs: [
      'doctor',
      'init',
      'join',
      'daemon',
      'settings',
      'hosts',
      'ping',
      'events',
      'image',
      'kernel',
      'upgrade',
      'backup',
      'restore',
      'drain',
      'leave',
      'rename',
      'rejoin',
      'bugreport'
    ]
  },
  { title: 'Private networks of hosts', verbs: ['network'] },
  { title: 'Members', verbs: ['invite', 'admin', 'revoke', 'refuse'] },
  {
    title: 'VIOLINs',
    verbs: [
      'import',
      'plan',
      'apply',
      'list',
      'show',
      'ui',
      'top',
      'graph',
      'wait',
      'check',
      'migrate',
      'nic',
      'stop',
      'start',
      'restart',
      'reset',
      'checkpoint',
      'rollback',
      'link',
      'save',
      'share',
      'delete',
      'trash'
    ]
  },
  { title: 'Experiments', verbs: ['run', 'bridge'] },
  { title: 'Teaching', verbs: ['class'] },
  { title: 'Entities', verbs: ['exec', 'console', 'cp', 'capture', 'trace'] },
  { title: 'Real hosts and networks', verbs: ['attach', 'detach', 'offer', 'jetway'] },
  { title: 'To try', verbs: ['demo', 'lab'] }
]

const intro = `violin: virtual internetworks on a mesh of ordinary hosts

`
const outro = `
Every command takes --help, --dir DIR (the host's folder; else $VIOLIN_DIR) and
--debug; most take --json.
Start with: violin up FILE
`

/** Returns the overview, styled if standard output is a terminal. */
export function overview(app: Application<Context>): Styled {
  const root = app.root as Exclude<typeof app.root, { readonly parameters: unknown }>
  const briefs = new Map(root.getAllEntries().map(({ name, target }) => [name.original, target.brief]))
  const rows = groups.flatMap(({ title, verbs }) => [
    line(emphasis('bold', title)),
    ...verbs.map((verb) => line(`  ${verb.padEnd(11)}${briefs.get(verb) ?? ''}`))
  ])
  return styled(lines(intro), ...rows, lines(outro))
}
