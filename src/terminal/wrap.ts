/** Places for line breaks: between words, and in names also after a hyphen. */
type Breaks = 'words' | 'names'
const breaks: Readonly<Record<Breaks, RegExp>> = { words: / /, names: / |(?<=\w-)(?=\w)/ }

/** Splits text into lines of at most `width` characters; cuts only parts that are longer. */
export function wrap(text: string, width: number, at: Breaks = 'words'): string[] {
  const lines: string[] = []
  let rest = text
  while (rest.length > width) {
    const ends = [...rest.slice(0, width + 1).matchAll(new RegExp(breaks[at], 'g'))].map(({ index }) => index)
    const end = ends.findLast((index) => index > 0 && index <= width) ?? width
    lines.push(rest.slice(0, end).trimEnd())
    rest = rest.slice(end).trimStart()
  }
  return rest === '' && lines.length > 0 ? lines : [...lines, rest]
}

/** Matches a command that a message suggests, or else a word. Those for a firewall end their message. */
const messagePart = /(?<=allow it: |close it: |with ufw: ).+|`[^`]*`\S*|violin [^;,`]*[;,]?|\S+/g

/** Splits a message into lines between words. Cuts no word and no command, so that users can copy them. */
export function wrapMessage(text: string, width: number): string[] {
  if (text.length <= width) return [text]
  const lines: string[] = []
  let start = 0
  for (const { 0: part, index } of text.matchAll(messagePart)) {
    if (index + part.length - start <= width || text.slice(start, index).trim() === '') continue
    lines.push(text.slice(start, index).trimEnd())
    start = index
  }
  return [...lines, text.slice(start)]
}

/** Returns the length of the longest part that {@link wrap} does not split. */
export function longestPart(text: string, at: Breaks = 'words'): number {
  return Math.max(...text.split(breaks[at]).map((part) => part.length))
}
