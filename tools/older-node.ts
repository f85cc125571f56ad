/** Replaces globals of Node 24 that Node 22 lacks; the bundle injects them. */

type Step = () => PromiseLike<void> | void

abstract class Steps {
  protected steps: Step[] = []
  disposed = false

  adopt<T>(value: T, end: (value: T) => PromiseLike<void> | void): T {
    this.defer(() => end(value))
    return value
  }

  defer(step: Step): void {
    if (this.disposed) throw new ReferenceError('this stack is disposed')
    this.steps.push(step)
  }

  /** Disposes of this stack, and returns its steps in the order of their arrival. */
  protected take(): Step[] {
    this.disposed = true
    return this.steps.splice(0)
  }
}

/** An AsyncDisposableStack that throws the first of several errors. */
export class UndoStack extends Steps implements AsyncDisposableStack {
  readonly [Symbol.toStringTag] = 'AsyncDisposableStack'

  use<T extends AsyncDisposable | Disposable | null | undefined>(value: T): T {
    if (value === null || value === undefined) return value
    return this.adopt(value, (one) =>
      Symbol.asyncDispose in one ? one[Symbol.asyncDispose]() : one[Symbol.dispose]()
    )
  }

  move(): UndoStack {
    const moved = new UndoStack()
    moved.steps = this.take()
    return moved
  }

  disposeAsync(): Promise<void> {
    return this[Symbol.asyncDispose]()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const errors: unknown[] = []
    for (const step of this.take().toReversed()) {
      try {
        await step()
      } catch (error: unknown) {
        errors.push(error)
      }
    }
    if (errors.length > 0) throw errors[0]
  }
}

/** The same for DisposableStack. */
export class SyncUndoStack extends Steps implements DisposableStack {
  readonly [Symbol.toStringTag] = 'DisposableStack'

  use<T extends Disposable | null | undefined>(value: T): T {
    return this.adopt(value, (one) => one?.[Symbol.dispose]())
  }

  move(): SyncUndoStack {
    const moved = new SyncUndoStack()
    moved.steps = this.take()
    return moved
  }

  dispose(): void {
    this[Symbol.dispose]()
  }

  [Symbol.dispose](): void {
    const errors: unknown[] = []
    for (const step of this.take().toReversed()) {
      try {
        void step()
      } catch (error: unknown) {
        errors.push(error)
      }
    }
    if (errors.length > 0) throw errors[0]
  }
}

const native = (name: string): unknown => Reflect.get(globalThis, name)
export const AsyncDisposableStack: unknown = native('AsyncDisposableStack') ?? UndoStack
export const DisposableStack: unknown = native('DisposableStack') ?? SyncUndoStack
