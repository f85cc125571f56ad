/** Names the path of frames between two hosts. */
import type { FrameWay } from '#api/results.ts'

export function describePath({ path, via, vswitch }: Pick<FrameWay, 'path' | 'via' | 'vswitch'>): string {
  if (vswitch != null && path !== 'none') return `through the vSwitch on ${vswitch}`
  if (path === 'relayed') return `relayed by ${via ?? 'another member'}`
  return path === 'tunnelled' ? `over TCP, by ${via ?? 'the daemons'}` : path
}
