/** Creates the parts that attach this host to a vLAN, and that offer a vLAN to other hosts. */
import type { Service } from '#api/contract.ts'
import { defaultDriver } from '#core/spec/drivers.ts'
import type { Doors } from '../doors/doors.ts'
import type { Images } from '../images/images.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Reconciler } from '../runtime/reconciler.ts'
import type { Status } from '../status/create.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import { Attachments } from './attachments.ts'
import { Offers } from './offers.ts'

interface Needs
  extends
    HostParts<'host' | 'records' | 'mesh' | 'peers' | 'eventLog'>,
    Pick<Status, 'violins' | 'statuses' | 'pointers'> {
  readonly doors: Doors
  readonly images: Images
  readonly reconciler: Reconciler
  readonly changes: ViolinEditor
}

export interface Attaching {
  readonly offers: Offers
  readonly attachments: Attachments
  readonly api: Pick<Service, 'attach' | 'detach' | 'offer'>
}

export function createAttaching(needs: Needs): Attaching {
  const offers = new Offers({ ...needs, self: needs.host.identity.id })
  const attachments = new Attachments({ ...needs, offers })
  return {
    offers,
    attachments,
    api: {
      attach: ({ vhost, driver = defaultDriver, ...request }) =>
        vhost === undefined
          ? attachments.attach(request)
          : attachments.attachVhost({ ...request, vhost, driver }),
      detach: async ({ violin, lan }) => ({ from: await attachments.detach(violin, lan) }),
      offer: ({ violin, lan, to, withdraw = false }) => offers.offer(violin, lan, to, withdraw)
    }
  }
}
