/** Pulls images: from members, or container images also from their registries. */
import type { Progress } from '#api/results.ts'
import { errorData } from '#core/base/errors.ts'
import { looksLikeReference, requireReference } from '#core/spec/image-reference.ts'
import type { Host } from '../base/host.ts'
import { showProgress } from '../base/progress.ts'
import { runDaemonTask } from '../base/program.ts'

/**
 * Pulls an image, and shows the progress. `image` is its name or hash at members, or the reference of a container image.
 * `from` is the only member to ask. Throws ViolinError.
 */
export async function pullImage(
  { service, dir }: Host,
  image: string,
  { from, json }: { readonly from?: string | undefined; readonly json: boolean }
): Promise<void> {
  if (looksLikeReference(image)) requireReference(image)
  const pulling = service.pullImage({ image, ...(from === undefined ? {} : { from }) })
  try {
    await showProgress(json ? pulling : inOneLine(pulling), json, `looking for ${image}`)
  } catch (error: unknown) {
    const { code } = errorData(error)
    const isElsewhere = code === 'image-missing' || code === 'not-running'
    if (from !== undefined || !looksLikeReference(image) || !isElsewhere) throw error
    const text = await runDaemonTask('pull', dir, { image })
    await showProgress(oneRow({ kind: 'done', text }), json, '')
  }
}

/** Shows the progress of a download in one line instead of one line per part. */
async function* inOneLine(pulling: AsyncIterable<Progress>): AsyncGenerator<Progress, void, void> {
  for await (const row of pulling) yield row.kind === 'step' ? { ...row, kind: 'waiting' } : row
}

async function* oneRow(row: Progress): AsyncGenerator<Progress, void, void> {
  yield row
}
