/** Ethernet frames between the machines of the simulated hosts. */

/** Returns the MAC of a host's own machine. */
export function machineMac(hostIndex: number): { readonly high: number; readonly low: number } {
  return { high: 0x0200, low: hostIndex + 1 }
}

/** Builds an Ethernet frame of 60 bytes; `target` null: broadcast. */
export function frameBytes(source: number, target: number | null): Uint8Array {
  const bytes = new Uint8Array(60)
  const view = new DataView(bytes.buffer)
  const to = target === null ? { high: 0xffff, low: 0xffff_ffff } : machineMac(target)
  const from = machineMac(source)
  view.setUint16(0, to.high)
  view.setUint32(2, to.low)
  view.setUint16(6, from.high)
  view.setUint32(8, from.low)
  return bytes
}

export function flowBytes(from: string, to: string): Uint8Array {
  const bytes = new Uint8Array(60)
  bytes.set(`${to}:${from}`.split(':').map((digits) => Number.parseInt(digits, 16)))
  return bytes
}
