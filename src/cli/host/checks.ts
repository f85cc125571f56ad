/** Prints checks and problems, for `doctor` and `status`. */
import type { Check } from '#api/results.ts'
import { columnsOf, emphasis, printLine, type Styled } from '#terminal/print.ts'
import { wrap } from '#terminal/wrap.ts'

/** Returns the checks that need action, and one that counts the others. */
export function summarize(checks: readonly Check[], hosts: number): Check[] {
  const needsAction = ({ ok, remedy, forMeshes }: Check): boolean =>
    !ok || (remedy !== '' && (forMeshes !== true || hosts > 1))
  const others = checks.filter((check) => !needsAction(check))
  const limits = others.filter(({ limited }) => limited === true).length
  const name = `${others.length} checks need no action${limits === 0 ? '' : `, ${limits} with a limitation`}`
  return [...checks.filter(needsAction), { name, ok: true, detail: 'see `violin doctor --all`', remedy: '' }]
}

export function printCheck(check: Check): void {
  const [first, ...rest] = wrap(`${check.name}: ${check.detail}`, columnsOf(process.stdout) - 2)
  printLine(markOf(check), ` ${first}`)
  for (const line of rest) printLine(`  ${line}`)
  // A line break would split a command that the user copies.
  if (check.remedy !== '') printLine(`  → ${check.remedy}`)
}

function markOf({ ok, limited }: Check): Styled {
  if (!ok) return emphasis('red', '✘')
  return limited === true ? emphasis('yellow', '!') : emphasis('green', '✔')
}
