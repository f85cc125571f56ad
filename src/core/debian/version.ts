/** Orders the versions of Debian packages (Debian Policy, 5.6.12). Pure. */

/** Returns a negative number if `a` is older than `b`, a positive one if it is newer, and otherwise 0. */
export function compareVersions(a: string, b: string): number {
  const left = partsOf(a)
  const right = partsOf(b)
  return (
    compareParts(left.epoch, right.epoch) ||
    compareParts(left.upstream, right.upstream) ||
    compareParts(left.revision, right.revision)
  )
}

function partsOf(version: string): { epoch: string; upstream: string; revision: string } {
  const [, epoch = '', upstream = '', revision = ''] = /^(?:(\d+):)?(.*?)(?:-([^-]*))?$/.exec(version) ?? []
  return { epoch, upstream, revision }
}

/** Compares alternating runs of text and digits. */
function compareParts(a: string, b: string): number {
  const run = /(\D*)(\d*)/g
  const left = [...a.matchAll(run)]
  const right = [...b.matchAll(run)]
  for (let at = 0; at < Math.max(left.length, right.length); at++) {
    const [, leftText = '', leftDigits = ''] = left[at] ?? []
    const [, rightText = '', rightDigits = ''] = right[at] ?? []
    const order = compareTexts(leftText, rightText) || Number(BigInt(leftDigits) - BigInt(rightDigits))
    if (order !== 0) return order
  }
  return 0
}

function compareTexts(a: string, b: string): number {
  for (let at = 0; at < Math.max(a.length, b.length); at++)
    if (a[at] !== b[at]) return rankOf(a[at]) - rankOf(b[at])
  return 0
}

/** The order is: a tilde, the end of the text, letters, all other characters. */
function rankOf(character: string | undefined): number {
  if (character === '~') return -1
  if (character === undefined) return 0
  return character.charCodeAt(0) + (/[a-z]/i.test(character) ? 0 : 256)
}
