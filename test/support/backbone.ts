/** Generates a backbone of routers in regions, with short cables inside them and long ones between them. */

export interface Cable {
  readonly name: string
  readonly ends: readonly [number, number]
  /** In each direction. */
  readonly delayMs: number
}

/** Returns repeatable numbers from 0 to below a limit. */
export function randomBelow(seed: number): (limit: number) => number {
  let state = seed + 1
  return (limit) => (state = (state * 48_271) % 0x7fff_ffff) % limit
}

/** Each region is a ring with two chords, and has two cables to the next region. */
export function backboneCables(seed: number, sizes: readonly number[] = [10, 10, 10]): Cable[] {
  const random = randomBelow(seed)
  const firsts = sizes.map((_, region) => sizes.slice(0, region).reduce((sum, size) => sum + size, 0))
  const routerOf = (region: number, index: number): number => firsts[region]! + (index % sizes[region]!)
  const cables = sizes.flatMap((size, region) => {
    const next = (region + 1) % sizes.length
    const inside = (from: number, step: number): Omit<Cable, 'name'> => ({
      ends: [routerOf(region, from), routerOf(region, from + step)],
      delayMs: 1 + random(5)
    })
    const between = (): Omit<Cable, 'name'> => ({
      ends: [routerOf(region, random(size)), routerOf(next, random(sizes[next]!))],
      delayMs: 15 + random(16)
    })
    const ring = Array.from({ length: size }, (_, index) => inside(index, 1))
    return [...ring, inside(random(size), 2), inside(random(size), 3), between(), between()]
  })
  return cables.map((cable, index) => ({ name: `c${index}`, ...cable }))
}
