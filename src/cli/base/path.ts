/** Names the path of frames between two hosts. */
import type { FrameWay } from '#api/results.ts'

export function describePath({ path, via, vswitch }: Pick<FrameWay, 'path' | 'via' | 'vswitch'>): string {
  if (vswitch != null && path !== 'none') return `through the vSwitch on ${vswitch}`
  if (path === 'relayed') return `relayed by ${via ?? 'another member'}`
  return path === 'tunnelled' ? `over TCP, by ${via ?? 'the daemons'}` : path
}

/** Formats the share of lost datagrams; null: it is unknown. */
export function formatLoss(share: number | null | undefined): string | null {
  if (share == null) return null
  return share === 0 ? '0 %' : `${(100 * share).toFixed(share < 0.001 ? 2 : 1)} %`
}
