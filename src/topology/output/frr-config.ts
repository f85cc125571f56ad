/** Compares and cleans configurations of FRR, for `violin save`. */

/** Lines that vtysh adds to each configuration that it prints or writes. */
const added =
  /^(?:Building configuration.*|Current configuration:|frr version .*|hostname .*|service integrated-vtysh-config|username \S+ nopassword|no ipv6 forwarding|end)$/
/** Other lines without an effect on routing. */
const ignored = /^(?:$|[!#]|exit\b|frr defaults |log |line vty$)/

/** Statements that FRR prints in another form than it read them. FRR 10 has the blocks `router pim` and `router pim6`. */
const synonyms: readonly (readonly [from: RegExp, to: string])[] = [
  [/^router ospf > passive-interface (\S+)$/, 'interface $1 > ip ospf passive'],
  [/^router pim > msdp /, 'ip msdp '],
  [/^router pim > /, 'ip pim '],
  [/^router pim6 > /, 'ipv6 pim ']
]

/** Returns whether two configurations have the same lines in the same blocks, in any order. */
export function isSameFrrConfig(one: string, other: string): boolean {
  const a = statementsOf(one)
  const b = statementsOf(other)
  return a.length === b.length && a.every((statement, index) => statement === b[index])
}

/** Removes the lines that vtysh added to a configuration. */
export function withoutAddedLines(config: string): string {
  const lines = config.split(/\r?\n/).filter((line) => line !== '' && !added.test(line))
  const first = lines.findIndex((line) => line !== '!')
  return `${lines.slice(Math.max(0, first)).join('\n')}\n`
}

/** Returns each statement after the blocks that contain it, sorted. */
function statementsOf(config: string): string[] {
  const blocks: { readonly indent: number; readonly text: string }[] = []
  const statements: string[] = []
  for (const line of config.split(/\r?\n/)) {
    const text = line.trim().replaceAll(/\s+/g, ' ')
    if (ignored.test(text) || added.test(text)) continue
    const indent = line.length - line.trimStart().length
    while ((blocks.at(-1)?.indent ?? -1) >= indent) blocks.pop()
    blocks.push({ indent, text })
    // Without settings, these blocks have no effect.
    if (/^(interface \S+|router pim6?)$/.test(text)) continue
    const statement = blocks.map((block) => block.text).join(' > ')
    statements.push(synonyms.reduce((last, [from, to]) => last.replace(from, to), statement))
  }
  return statements.toSorted()
}
