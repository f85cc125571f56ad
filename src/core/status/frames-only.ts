/** Describes hosts whose daemon alone is out of reach. `names` is a list of hosts as text. */
export function describeFramesOnly(names: string): string {
  return `frames of ${names} pass, but the daemons have no connection`
}
