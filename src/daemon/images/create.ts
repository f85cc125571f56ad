/** Creates the parts that store and fetch images and the files of topologies. */
import type { Service } from '#api/contract.ts'
import type { ImageStore } from '#images/store.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { Images, type ImagesParts } from './images.ts'

interface Needs extends HostParts<'host' | 'records' | 'store' | 'mesh' | 'peers' | 'settings' | 'eventLog'> {
  readonly imageStore: ImageStore
  readonly savedWith: ImagesParts['savedWith']
}

export interface HostImages {
  readonly images: Images
  readonly api: Pick<Service, 'images' | 'pullImage' | 'removeImage' | 'missingFiles' | 'putFiles'>
}

/** Creates the parts; `cleanup` closes them. */
export function createImages(needs: Needs, cleanup: AsyncDisposableStack): HostImages {
  const images = new Images({
    ...needs,
    store: needs.imageStore,
    database: needs.store,
    owners: () => needs.host.ownerKeys.map(({ signer }) => signer.publicKey),
    limits: () => needs.settings.limits
  })
  cleanup.defer(() => images.close())
  return {
    images,
    api: {
      images: () => images.rows(),
      pullImage: ({ image, from }) => images.pull(image, from),
      removeImage: ({ image }) => images.remove(image),
      missingFiles: ({ hashes }) => images.topologyFiles.missing(hashes),
      putFiles: ({ parts }) => images.topologyFiles.put(parts).then(() => ({}))
    }
  }
}
