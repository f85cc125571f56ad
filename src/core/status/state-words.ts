/** Returns the predicate for the state of a machine, such as `is running` or `has failed`. */
export function describeState(state: string): string {
  return state === 'failed' ? 'has failed' : `is ${state}`
}
