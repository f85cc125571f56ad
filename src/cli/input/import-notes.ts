/** Prints notes about the parts of a lab that were not imported completely. */
import { printable } from '#core/base/printable.ts'
import type { Notes } from '#topology/import/foreign.ts'
import { changesBehaviour } from '#topology/import/note-kinds.ts'
import { reportLine } from '#terminal/print.ts'

/** Maximum length of a printed note, characters. */
const maxLine = 500

/** Prints one line for each kind of notes on standard error: their number and the first one. */
export function reportNotes({ groups }: Notes): void {
  for (const isDifferent of [true, false]) {
    const printed = groups.filter(({ kind }) => changesBehaviour(kind) === isDifferent)
    if (printed.length > 0) reportLine(isDifferent ? 'Different from the lab:' : 'Same behaviour:')
    for (const { kind, count, first } of printed) {
      const place = `${first.file}${first.line === 0 ? '' : `:${first.line}`}`
      reportLine(printable(`  ${kind} (${count}): ${place}: ${first.text}`, maxLine))
    }
  }
}
