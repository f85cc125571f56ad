/** Formats the quality of the path of frames between two hosts. */
export { describePath } from '#picture/path.ts'

/** Formats the share of lost datagrams; null: it is unknown. */
export function formatLoss(share: number | null | undefined): string | null {
  if (share == null) return null
  return share === 0 ? '0 %' : `${(100 * share).toFixed(share < 0.001 ? 2 : 1)} %`
}
