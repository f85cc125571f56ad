/** The lists of commands in `violin help`: the main ones, those of one topic, or all. */
import { emphasis, line, lines, styled, type Styled } from '#terminal/print.ts'

const mainVerbs = 'up down status show exec console logs cp link capture ui doctor invite join demo'

/** No topic has the name of a command, because `violin help` takes both. */
const topics: ReadonlyMap<string, readonly [title: string, verbs: string]> = new Map([
  [
    'violins',
    ['Create and remove VIOLINs', 'up down plan import list wait save share volumes trash apply delete']
  ],
  [
    'machines',
    ['Use machines', 'exec one-off console cp link nic stop start restart reset migrate checkpoint rollback']
  ],
  ['observing', ['See what happens', 'status show ui logs events top graph capture trace check']],
  [
    'setup',
    ['Set up this host', 'doctor init daemon settings image kernel upgrade backup restore bugreport']
  ],
  [
    'mesh',
    [
      'Work with several hosts',
      'invite join hosts ping admin revoke refuse drain leave rename rejoin demo lab'
    ]
  ],
  ['networks', ['Connect real hosts and networks', 'network attach detach offer jetway']],
  ['experiments', ['Experiments and programs', 'run fault bridge']],
  ['teaching', ['Teaching', 'class']]
])

const intro = 'violin: virtual internetworks on a mesh of ordinary hosts\n\n'
const outro = `
More: violin help COMMAND, violin help TOPIC, violin --help --all
Topics: ${[...topics.keys()].join(' ')}
All take --dir DIR (the host's folder, or $VIOLIN_DIR) and --debug; most --json
Start with: violin up FILE
`

/** Returns the list of commands that the arguments ask for; null: they ask for none. */
export async function overview(args: readonly string[]): Promise<Styled | null> {
  const rest = args.filter((arg) => !['help', '--help', '-h'].includes(arg))
  if (rest.length === 0)
    return styled(lines(intro), await section(['Main commands', mainVerbs]), lines(outro))
  if (['--all', '--help-all', '-H'].includes(rest.join(' ')))
    return styled(lines(intro), ...(await Promise.all(Array.from(topics.values(), section))), lines(outro))
  const topic = rest.length < args.length ? topics.get(rest.join(' ')) : undefined
  return topic === undefined ? null : section(topic)
}

async function section([title, verbs]: readonly [string, string]): Promise<Styled> {
  const { briefs } = await import('./summary.ts')
  return styled(
    line(emphasis('bold', title)),
    ...verbs.split(' ').map((verb) => line(`  ${verb.padEnd(11)}${briefs[verb]}`))
  )
}
