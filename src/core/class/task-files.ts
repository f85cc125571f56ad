/** Finds the pictures and handouts to which a task links. Pure. */

/** Total size of the files of a task. Each version stores them. */
export const maxTaskFilesBytes: number = 4 * 2 ** 20

export interface Task {
  /** Markdown; empty: the exercise has no task. */
  readonly text: string
  /** The content is in base64, and the path is as {@link filePathOf} returns it. */
  readonly files: readonly { readonly path: string; readonly content: string }[]
}

const code = /^ {0,3}(`{3,}|~{3,})[^]*?^ {0,3}\1|`[^`\n]*`/gm
const destination = /(?:\]\(|^ {0,3}\[[^\]\n]+\]:)\s*(?:<([^<>\n]+)>|((?:[^\s()]|\([^\s()]*\))+))/gm

/** Returns the relative paths in the links and images of a Markdown text. */
export function linkedPaths(text: string): string[] {
  const links = text.replaceAll(code, '').matchAll(destination)
  return [...new Set([...links].flatMap(([, quoted, plain]) => filePathOf(quoted ?? plain ?? '') ?? []))]
}

/** Returns the path in a relative address; null: the address is of another kind. */
export function filePathOf(address: string): string | null {
  const path = address.replace(/[?#].*/, '')
  if (path === '' || /^(?:\/|[a-z][\w+.-]*:)/i.test(path)) return null
  try {
    return decodeURIComponent(path)
  } catch {
    // A percent sign can be part of the name.
    return path
  }
}
