/** The rules for names of hosts, VIOLINs, entities and vLANs, and for names of network interfaces. */

/** Longest name, characters: a socket's path has at most 107 bytes for the state folder and two names. */
export const maxNameLength = 40

/**
 * Returns whether a text is a name: lower-case letters, digits and inner `-`; 1 to {@link maxNameLength} characters.
 */
export function isName(text: string): boolean {
  return text.length <= maxNameLength && /^[a-z0-9][a-z0-9-]*$/.test(text)
}

/** Characters of a name that are kept before a number. */
const maxStemLength = 32

/** Returns a name, or else the first of `NAME-2`, `NAME-3`, … that is not in use. */
export function numberedName(name: string, used: ReadonlySet<string>): string {
  let free = name
  for (let n = 2; used.has(free); n++) free = `${name.slice(0, maxStemLength)}-${n}`
  return free
}

/** Returns whether {@link numberedName} can turn a name into another text. */
export function isNumbered(text: string, name: string): boolean {
  return text !== name && /^(.*)-\d+$/.exec(text)?.[1] === name.slice(0, maxStemLength)
}

/**
 * Returns whether a text can name a network interface (dev_valid_name of Linux, without characters that are special in
 * a shell).
 */
export function isInterface(text: string): boolean {
  return /^[A-Za-z0-9][A-Za-z0-9_.-]{0,14}$/.test(text)
}

/** Reduces a text to lower-case letters, digits and hyphens: é becomes e, other characters a hyphen. */
export function toValidName(text: string, maxLength: number = maxNameLength): string {
  if (isName(text) && text.length <= maxLength) return text
  return text
    .slice(0, 4 * maxLength)
    .normalize('NFKD')
    .replaceAll(/\p{Mark}/gu, '')
    .toLowerCase()
    .replaceAll(/[^a-z0-9]+/g, '-')
    .replaceAll(/^-|-$/g, '')
    .slice(0, maxLength)
    .replaceAll(/-$/g, '')
}

/** Returns whether a text can be the name of a node in another tool, and so a host name: it can also have capitals, `_` and `.`. */
export function isAlias(text: string): boolean {
  return text.length <= maxNameLength && /^[A-Za-z0-9][\w.-]*$/.test(text)
}
