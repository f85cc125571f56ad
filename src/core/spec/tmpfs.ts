/** The entries of `tmpfs:`, which have the options of Docker. */

/** Splits an entry of `tmpfs:`, such as `/tmp:size=64m,exec`. */
export function parseTmpfs(text: string): { readonly path: string; readonly options: readonly string[] } {
  const [path = '', options] = text.split(/:(.*)/)
  return { path, options: options?.split(',') ?? [] }
}

export function isTmpfsOption(option: string): boolean {
  return /^(?:r[ow]|(?:no)?(?:exec|suid|dev|atime)|(?:size|nr_inodes)=\d+[kmgKMG%]?|mode=[0-7]{3,5}|[ug]id=\d+)$/.test(
    option
  )
}
