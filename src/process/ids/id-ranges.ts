/** Reads the ids that an administrator has given to a user in /etc/subuid or /etc/subgid (subuid(5)). Pure. */

/** The highest id; the next one means "no id". */
const lastId = 2 ** 32 - 2

/** Returns the first id of the first range of a user that has `count` ids; null: there is none. `names` has the user's id, too. */
export function firstGrantedId(text: string, names: readonly string[], count: number): number | null {
  for (const line of text.split('\n')) {
    const [, name = '', first, length] = /^([^:]+):([1-9]\d*):([1-9]\d*)$/.exec(line) ?? []
    const isLongEnough = Number(length) >= count && Number(first) + count - 1 <= lastId
    if (names.includes(name) && isLongEnough) return Number(first)
  }
  return null
}
