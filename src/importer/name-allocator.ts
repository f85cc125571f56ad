/** Converts names of a lab to unique valid names. */
import { maxNameLength, toValidName } from '#core/base/name.ts'

/** Linux: IFNAMSIZ minus the final zero. */
const maxNicNameLength = 15

/** Assigns valid names; duplicates get a number. */
export class NameAllocator {
  readonly #taken = new Set<string>()

  /** Returns a name for an entity, a vLAN or a VIOLIN. */
  entityName(preferred: string, fallback: string): string {
    return this.#allocate(toValidName(preferred) || fallback, maxNameLength)
  }

  /** Returns a name for a vNIC, which starts with a letter. */
  nicName(preferred: string): string {
    const text = toValidName(preferred, maxNicNameLength)
    const isValid = /^[a-z]/.test(text) && text !== 'lo'
    return this.#allocate(isValid ? text : toValidName(`nic-${text}`, maxNicNameLength), maxNicNameLength)
  }

  #allocate(base: string, maxLength: number): string {
    for (let number = 1; ; number++) {
      const tail = number === 1 ? '' : `-${number}`
      const name = `${base.slice(0, maxLength - tail.length)}${tail}`
      if (this.#taken.has(name)) continue
      this.#taken.add(name)
      return name
    }
  }
}
