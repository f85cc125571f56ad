/** The faults that a program has injected. */
import { definitionOf, type FaultKind, faultOptions, type OptionsOf } from '#core/faults/kinds.ts'
import type { OptionTypes } from './arguments.ts'

export type PartitionOptions = OptionsOf<'partition'>
export type DelayOptions = OptionsOf<'delay'>

/** The faults of one call. Disposal heals them. */
export class InjectedFault implements AsyncDisposable {
  /** As in `violin fault list`. A fault of machines has one for each. */
  readonly ids: readonly string[]
  readonly #heal: () => Promise<void>

  constructor(ids: readonly string[], heal: () => Promise<void>) {
    this.ids = ids
    this.#heal = heal
  }

  /** Ends these faults, unless they have ended already. Others stay. */
  heal(): Promise<void> {
    return this.#heal()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#heal()
  }
}

/** `parseFault` has the better message for a text that is missing its unit. */
export function optionTypesOf<Kind extends FaultKind>(kind: Kind): OptionTypes<OptionsOf<Kind>> {
  const types = definitionOf(kind).options.map((option) => {
    const { type } = faultOptions[option]
    return [option, type === 'string' ? 'any' : type]
  })
  return Object.fromEntries(types) as OptionTypes<OptionsOf<Kind>>
}
