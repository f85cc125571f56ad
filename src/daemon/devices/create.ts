/** Creates the parts that let devices enter vLANs. */
import type { DeviceService } from '#api/devices.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { Violins } from '../status/violins.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import { Devices } from './devices.ts'
import { PortalService } from './portal-service.ts'
import { Portals, type PortalsParts } from './portals.ts'

interface Needs extends PortalsParts {
  readonly mesh: Mesh
  readonly violins: Violins
  readonly changes: ViolinEditor
}

export interface HostDevices {
  readonly portals: Portals
  readonly api: DeviceService
}

/** Creates the parts; `cleanup` closes them. */
export function createDevices(needs: Needs, cleanup: AsyncDisposableStack): HostDevices {
  const portals = cleanup.adopt(new Portals(needs), (one) => one.close())
  const portalService = new PortalService({ ...needs, portals })
  const devices = new Devices({ ...needs, portals, portalService })
  return {
    portals,
    api: {
      addDevice: (request) => devices.add(request),
      changeDevice: (request) => devices.change(request),
      removeDevice: (request) => devices.remove(request),
      devices: ({ violin }) => devices.list(violin),
      openPortal: (request) => portalService.open(request),
      closePortal: ({ violin }) => portalService.close(violin)
    }
  }
}
