/** Creates the parts that let devices enter vLANs. */
import type { DeviceService } from '#api/devices.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import { Devices } from './devices.ts'
import { PortalService, type PortalServiceParts } from './portal-service.ts'

export function createDeviceService(
  parts: PortalServiceParts & { readonly changes: ViolinEditor }
): DeviceService {
  const portalService = new PortalService(parts)
  const devices = new Devices({ ...parts, portalService })
  return {
    addDevice: (request) => devices.add(request),
    changeDevice: (request) => devices.change(request),
    removeDevice: (request) => devices.remove(request),
    devices: ({ violin }) => devices.list(violin),
    openPortal: (request) => portalService.open(request),
    closePortal: ({ violin }) => portalService.close(violin)
  }
}
