/** Writes the manual pages into a folder, from the definitions that `violin --help` uses. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { generateHelpTextForAllCommands, type CommandContext, type Application } from '@stricli/core'
import { buildApp } from '#cli/app.ts'
import { version } from '#client/base/version.ts'

/** Returns the pages of section 1 by file name: one for each command, and one that lists them. */
export async function manualPages(): Promise<ReadonlyMap<string, string>> {
  const app: Application<CommandContext> = (await buildApp(() => 1)) as never
  const commands = generateHelpTextForAllCommands(app).map(([route, help]) => parseHelp(route, help))
  return new Map([
    ['violin.1', overviewPage(commands)],
    ...commands.map((one): [string, string] => [`${pageName(one.route)}.1`, commandPage(one)])
  ])
}

interface CommandHelp {
  readonly route: string
  readonly usage: readonly string[]
  readonly description: string
  /** Title of a list → its rows, such as FLAGS. */
  readonly lists: ReadonlyMap<string, readonly string[]>
}

/** Reads the help text of a command: titles in capitals, their rows set in, and a description in between. */
function parseHelp(route: string, help: string): CommandHelp {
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

function commandPage({ route, usage, description, lists }: CommandHelp): string {
  return [
    ...heading(pageName(route), summary(description)),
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
    ...commands.flatMap(({ route, description }) => [
      '.TP',
      `.BR ${escape(pageName(route))} (1)`,
      escape(summary(description))
    ]),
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

function summary(description: string): string {
  return /^.*?[^.](?=\.( |$)|$)/.exec(description)?.[0] ?? description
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
