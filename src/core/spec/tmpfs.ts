/** The entries of `tmpfs:`, which have the options of Docker. */

interface Words {
  readonly tmpfs?: readonly string[]
  readonly service?: object
}

/** The only path below /dev that can have a tmpfs. */
export const sharedMemoryPath = '/dev/shm'

/** Splits an entry of `tmpfs:`, such as `/tmp:size=64m,exec`. */
export function parseTmpfs(text: string): { readonly path: string; readonly options: readonly string[] } {
  const [path = '', options] = text.split(/:(.*)/)
  return { path, options: options?.split(',') ?? [] }
}

/** Returns the entries of a machine. As in Docker, a service has 64 MiB of shared memory by default. */
export function tmpfsOf({ tmpfs = [], service }: Words = {}): ReturnType<typeof parseTmpfs>[] {
  const entries = tmpfs.map(parseTmpfs)
  if (service === undefined || entries.some(({ path }) => path === sharedMemoryPath)) return entries
  return [...entries, { path: sharedMemoryPath, options: ['size=64m'] }]
}

export function isTmpfsOption(option: string): boolean {
  return /^(?:r[ow]|(?:no)?(?:exec|suid|dev|atime)|(?:size|nr_inodes)=\d+[kmgKMG%]?|mode=[0-7]{3,5}|[ug]id=\d+)$/.test(
    option
  )
}
