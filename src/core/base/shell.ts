/** Text of shell scripts and commands. Pure. */

/** Quotes a word for the shell. */
export function quote(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`
}

/** Matches a word of a command, with its quotes and escapes. */
export const wordPattern: RegExp = /(?:[^\s'"\\]|\\[^]|'[^']*'|"(?:[^"\\]|\\[^])*")+/g

/** Returns whether a command has a quote that is not closed, or ends with a backslash. */
export function isUnfinished(command: string, word: RegExp = wordPattern): boolean {
  return command.replaceAll(word, '').trim() !== ''
}

/** Splits a command into its words, as the shell does, but without replacing variables and patterns. */
export function splitWords(command: string): string[] {
  const part = /'([^']*)'|"((?:[^"\\]|\\[^])*)"|\\([^])/g
  return Array.from(command.matchAll(wordPattern), ([text]) =>
    text.replaceAll(
      part,
      (_, single?: string, double?: string, escaped?: string) =>
        single ?? double?.replaceAll(/\\(["\\$`])/g, '$1') ?? (escaped as string)
    )
  )
}
