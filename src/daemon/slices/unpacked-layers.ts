/** Gives slices the unpacked layers of this host. A slice that lacks them unpacks its images itself, which only takes longer. */
import { closeSync, existsSync, openSync, realpathSync } from 'node:fs'
import { join } from 'node:path'
import { errorData } from '#core/base/errors.ts'
import type { Log } from '#core/base/log.ts'
import { isNamespace } from '#core/spec/drivers.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { canShareLayers, type UnpackedLayers } from '#images/layers/unpacked.ts'
import { childrenOf } from '#process/children.ts'
import { usersDescriptor } from '#process/ids/user-namespace.ts'
import { unpackedMount } from '#slice/contract.ts'
import { attachMount, openBind } from '#syscalls/jails/enter.ts'

interface Parts {
  readonly images: string
  readonly unpacked: UnpackedLayers
  readonly log: Log
}

/**
 * Mounts the layers in a new slice of root, with the ids of its machines. Returns whether that has worked. `jail`: its first
 * process. No guest has run yet, so the slice still has the user namespace that root has given it.
 */
export function mountUnpacked({ unpacked, log }: Parts, jail: number): boolean {
  if (!canShareLayers()) return false
  using opened = new DisposableStack()
  try {
    const users = opened.adopt(openSync(`/proc/${childrenOf(jail)[0]}/fd/${usersDescriptor}`, 'r'), closeSync)
    attachMount(
      jail,
      opened.adopt(openBind(realpathSync(unpacked.folderFor(null)), true, users), closeSync),
      unpackedMount
    )
    return true
  } catch (error: unknown) {
    log.debug('layers not mounted', { error: errorData(error).message })
    return false
  }
}

/** Unpacks the missing layers of the `netns` machines among these entities. */
export async function provideUnpacked(
  { images, unpacked, log }: Parts,
  entities: readonly SpecEntity[]
): Promise<void> {
  const kinds = new Map(entities.filter(isNamespace).map((one) => [`${one.image.hash} ${one.users}`, one]))
  for (const { image, users = false } of kinds.values()) {
    // The machine reports a missing image.
    if (image.hash === null || !existsSync(join(images, image.hash))) continue
    await unpacked.provide(image.hash, users).catch((error: unknown) => {
      log.warn('layers not unpacked', { image: image.name, error: errorData(error).message })
    })
  }
}
