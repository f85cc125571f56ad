/** Prints notes about the parts of a lab that were not imported completely. */
import { basename } from 'node:path'
import type { Progress } from '#api/results.ts'
import { printable } from '#core/base/printable.ts'
import type { Notes, Place } from '#importer/foreign.ts'
import { changesBehaviour } from '#importer/note-kinds.ts'
import { reportLine } from '#terminal/print.ts'

/** Places of the `exec` lines of each entity. */
export type ExecPlaces = ReadonlyMap<string, readonly Place[]>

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

/** Replaces the number of an `exec` line in warnings by its place in the lab's file. */
export async function* withExecPlaces(
  rows: AsyncIterable<Progress>,
  places: ExecPlaces
): AsyncGenerator<Progress> {
  const locate = (whole: string, entity: string, number: string): string => {
    const place = places.get(entity)?.[Number(number) - 1]
    return place === undefined ? whole : `${entity}: ${basename(place.file)}:${place.line}:`
  }
  for await (const row of rows)
    yield row.kind === 'warning' ? { ...row, text: row.text.replace(/^([\w-]+): exec:(\d+):/, locate) } : row
}
