import type { HostId } from '../../base/ids.ts'
import { hostsNamedIn } from '../../records/view.ts'
import type { Spec } from '../../spec/spec.ts'
import { canHaveWires } from '../../wires/wired-lans.ts'

/**
 * Returns whether a VIOLIN uses wires. With one host of release 0.4.0, all its vLANs have a vSwitch: all hosts must count
 * the same elections (slowdown.ts).
 */
export function usesWires(spec: Spec, lacksWires: (host: HostId) => boolean): boolean {
  return canHaveWires(spec) && ![...hostsNamedIn(spec)].some(lacksWires)
}
