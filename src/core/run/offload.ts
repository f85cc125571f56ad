/** Decides which vNICs leave checksums and segmentation to the receiver. */
import type { SpecEntity, SpecNic } from '../spec/spec.ts'

/**
 * Returns whether a vNIC has offloads. They suit only a kernel: a program that reads raw frames would get long ones without
 * checksums. So a machine has them only where the topology configures its kernel to handle the packets.
 */
export function hasOffloads({ driver, click, routing }: SpecEntity, { ips }: SpecNic): boolean {
  return driver === 'tap' || (ips.length > 0 && click === undefined && routing !== 'none')
}
