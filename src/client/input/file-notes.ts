/** Prints notes about the ignored parts of input files. */
import { reportLine } from '#terminal/print.ts'

const printed = new Set<string>()

/** Prints a note only once, because a command can parse a file many times. */
export function reportFileNote(text: string): void {
  if (!printed.has(text)) reportLine(text)
  printed.add(text)
}
