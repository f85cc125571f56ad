/** Creates the parts that back this host up, and that let it succeed a lost one. */
import type { Service } from '#api/contract.ts'
import { Confirmation } from './confirmation.ts'
import { readStoredState } from './stored-state.ts'
import { succeed, type SuccessionParts } from './succession.ts'

export interface HostRecovery {
  readonly confirmation: Confirmation
  readonly api: Pick<Service, 'storedState' | 'succeed' | 'restoredViolins'>
}

export function createRecovery(needs: Omit<SuccessionParts, 'confirmation'>): HostRecovery {
  const { store, records, host } = needs
  const confirmation = new Confirmation(needs)
  return {
    confirmation,
    api: {
      storedState: () => Promise.resolve(readStoredState(store, records.set, host.ownerKeys)),
      succeed: ({ file, content }) => succeed({ ...needs, confirmation }, content, file),
      restoredViolins: () => confirmation.settle()
    }
  }
}
