/** Creates the parts that send probes through a VIOLIN. */
import type { Service } from '#api/contract.ts'
import { trace, type TraceParts } from '../trace/trace.ts'
import type { Topologies } from '../violins/topologies.ts'
import { Checker } from './checker.ts'

interface Needs extends TraceParts {
  readonly topologies: Topologies
}

export interface Probing {
  readonly api: Pick<Service, 'trace' | 'check'>
}

export function createProbing(needs: Needs): Probing {
  const checker = new Checker(needs)
  return {
    api: {
      trace: (request) => trace(needs, request),
      check: (request, signal) => checker.check(request, signal)
    }
  }
}
