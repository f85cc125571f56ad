/** Chooses labs by their paths and the kinds of their nodes alone, so that no result influences a sample. */

/** Kinds of containerlab that need no system of a vendor. */
const linuxKinds: ReadonlySet<string> = new Set(['linux', 'frr', 'frrouting', 'bridge', 'ovs-bridge', 'host'])

/** Returns at most `size` labs of Linux machines from each top folder, at equal distances in `paths`. */
export function sampleOf(paths: readonly string[], size: number, read: (path: string) => string): string[] {
  const labs = paths.filter((path) => isLinuxLab(path, read(path)))
  return [...Map.groupBy(labs, (path) => path.split('/')[0]).values()].flatMap((own) => {
    const count = Math.min(size, own.length)
    return Array.from(
      { length: count },
      (_, index) => own[Math.floor((index * own.length) / count)] as string
    )
  })
}

function isLinuxLab(path: string, text: string): boolean {
  if (path.endsWith('lab.conf')) return /^\s*[\w.-]+\[\w+\]\s*=/m.test(text)
  const kinds = Array.from(text.matchAll(/^[^#\n]*\bkind:\s*["']?([^\s"',}]+)/gm), ([, kind = '']) => kind)
  return kinds.length > 0 && kinds.every((kind) => linuxKinds.has(kind))
}
