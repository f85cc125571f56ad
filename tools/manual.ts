/** Writes the manual pages into a folder, from the definitions that `violin --help` uses. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { generateHelpTextForAllCommands, type CommandContext, type Application } from '@stricli/core'
import { buildApp } from '#cli/app.ts'
import { version } from '#client/base/version.ts'

/** Returns the pages of section 1 by file name: one for each command, and one that lists them. */
export async function manualPages(): Promise<ReadonlyMap<string, string>> {
  const app: Application<CommandContext> = (await buildApp(() => 1)) as never
  const commands = generateHelpTextForAllCommands(app).map(([route, help]) => ({
    ...parseHelp(route, help),
    brief: briefOf(app, route)
  }))
  return new Map([
    ['violin.1', overviewPage(commands)],
    ...commands.map((one): [string, string] => [`${pageName(one.route)}.1`, commandPage(one)])
  ])
}

interface CommandHelp {
  readonly route: string
  readonly brief: string
  readonly usage: readonly string[]
  readonly description: string
  /** Title of a list → its rows, such as FLAGS. */
  readonly lists: ReadonlyMap<string, readonly string[]>
}

/** Reads the help text of a command: titles in capitals, their rows set in, and a description in between. */
function parseHelp(route: string, help: string): Omit<CommandHelp, 'brief'> {
  const lists = new Map<string, string[]>()
  const description: string[] = []
  let rows: string[] | null = null
  for (const line of help.split('\n')) {
    if (/^[A-Z]+$/.test(line)) lists.set(line, (rows = []))
    else if (line === '') rows = null
    else (rows ?? description).push(line.trim())
  }
  const usage = lists.get('USAGE') ?? []
  lists.delete('USAGE')
  return { route, usage, description: description.join(' '), lists }
}

function commandPage({ route, brief, usage, description, lists }: CommandHelp): string {
  return [
    ...heading(pageName(route), brief),
    '.SH SYNOPSIS',
    '.nf',
    ...usage.map(escape),
    '.fi',
    '.SH DESCRIPTION',
    escape(description),
    ...[...lists].flatMap(([title, rows]) => [`.SH ${title}`, ...rows.flatMap(tagged)]),
    '.SH SEE ALSO',
    '.BR violin (1)',
    ''
  ].join('\n')
}

function overviewPage(commands: readonly CommandHelp[]): string {
  return [
    ...heading('violin', 'virtual internetworks on a mesh of ordinary hosts'),
    '.SH SYNOPSIS',
    '.B violin',
    '[\\-\\-dir DIR] [\\-\\-debug] COMMAND [ARGUMENTS]',
    '.SH COMMANDS',
    ...commands.flatMap(({ route, brief }) => ['.TP', `.BR ${escape(pageName(route))} (1)`, escape(brief)]),
    '.SH FILES',
    '.TP',
    '.I /var/lib/violin',
    'The folder of a host that root runs: identity, settings and store. Another one is given by \\-\\-dir or $VIOLIN_DIR.',
    ''
  ].join('\n')
}

function heading(name: string, brief: string): readonly string[] {
  return [
    `.TH ${name.toUpperCase()} 1 "" "violin ${version}" "VIOLIN"`,
    '.SH NAME',
    `${escape(name)} \\- ${escape(brief)}`
  ]
}

/** `  -i [--interactive]  Pass on …` → a tag and its text. */
function tagged(row: string): readonly string[] {
  const [, tag = row, text = ''] = /^(.*?\S) {2,}(.*)$/.exec(row.replace(/^(-\w) +/, '$1 ')) ?? []
  return ['.TP', `.B ${escape(tag)}`, escape(text.replaceAll(/ {2,}/g, ' '))]
}

function pageName(route: string): string {
  return route.replaceAll(' ', '-')
}

/** Returns the line about a command, which its own help text lacks if it has a longer description. */
function briefOf({ root }: Application<CommandContext>, route: string): string {
  let target = root
  for (const word of route.split(' ').slice(1))
    if ('getRoutingTargetForInput' in target) target = target.getRoutingTargetForInput(word) ?? target
  return target.brief
}

/** A text may not begin with a dot or quote, which start requests, and its hyphens and backslashes are typed. */
function escape(text: string): string {
  return text
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replace(/^(?=[.'])/, '\\&')
}

const folder = process.argv[2]
if (folder !== undefined) {
  await mkdir(folder, { recursive: true })
  for (const [name, page] of await manualPages()) await writeFile(join(folder, name), page)
}
