/** Shares values between the machines of a slice. A value stays while a machine refers to it. */
export class WeakCache<T extends object> {
  readonly #values = new Map<string, WeakRef<T>>()

  get(key: string, create: () => T): T {
    const value = this.#values.get(key)?.deref() ?? create()
    this.#values.set(key, new WeakRef(value))
    return value
  }
}
