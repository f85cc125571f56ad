/**
 * Chooses the moment at which FRR of VIOLIN starts among the `exec` lines of a node. containerlab runs them while FRR still
 * starts, so labs prepare the kernel in them, and wait where they need FRR.
 */
import { frrStartPath } from '#core/routing/config-paths.ts'
import type { Node } from '../node.ts'

const preparesKernel = /\b(?:sysctl|modprobe)\s|\/proc\/sys\/|\bip +l\w* +a/
const needsFrr = /\b(?:vtysh|frr\w*|zebra|sleep|ping6?)\b/
/** A larger file is no script. */
const maxScriptBytes = 64 * 1024

/** Starts FRR, unless the host has started it and left no script. */
const startFrr = `[ ! -e ${frrStartPath} ] || { sh -e ${frrStartPath} || echo 'FRR did not start'; } 2>&1 | sed 's/^/violin: /'`

/** A built image, which has this folder, lacks the program of the image that it replaces. FRR's daemons would keep a pipe open. */
const startInBuiltImage = `[ ! -d /usr/lib/violin/wrappers ] || /usr/lib/frr/frrinit.sh start >/var/log/frr/start.log 2>&1 || echo 'violin: FRR did not start; see /var/log/frr/start.log'`

/** Returns the lines, with the start of FRR after the last one that prepares the kernel before FRR is needed. */
export function withFrrStart(
  { frr, files, image, foreign }: Node,
  lines: readonly string[]
): readonly string[] {
  const hasOwnFrr = image !== null && foreign.image?.startsFrr === true
  if (frr === null && !hasOwnFrr) return lines
  const scripts = files.filter(({ data }) => data.length <= maxScriptBytes)
  let position = 0
  for (const [index, line] of lines.entries()) {
    const called = scripts.filter(({ path }) => line.includes(path.slice(path.lastIndexOf('/') + 1)))
    const text = [line, ...called.map(({ data }) => new TextDecoder().decode(data))].join('\n')
    if (needsFrr.test(text)) break
    if (preparesKernel.test(text)) position = index + 1
  }
  if (hasOwnFrr) return lines.toSpliced(position, 0, startInBuiltImage)
  return position === 0 ? lines : lines.toSpliced(position, 0, startFrr)
}
