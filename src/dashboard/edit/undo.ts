/** The earlier and later texts of a draft. Typing and drawing share them, and they outlast the text field. */

const maxSteps = 200
/** Keys that follow each other within this time are one step. */
const typingPauseMs = 700

type Direction = 'undo' | 'redo'

export class UndoHistory {
  #texts: Record<Direction, string[]> = { undo: [], redo: [] }
  /** The steps belong to this text. From a file that was loaded since, they would revert changes made on disk. */
  #present = ''
  #typedAtMs = 0

  /** The last change was typed. */
  get isTyping(): boolean {
    return this.#typedAtMs > 0
  }

  record(before: string, after: string, isTyped: boolean): void {
    const undo = before === this.#present ? this.#texts.undo : []
    const continues = isTyped && undo.length > 0 && Date.now() - this.#typedAtMs < typingPauseMs
    this.#texts = { undo: continues ? undo : [...undo, before].slice(-maxSteps), redo: [] }
    this.#present = after
    this.#typedAtMs = isTyped ? Date.now() : 0
  }

  has(direction: Direction, text: string): boolean {
    return text === this.#present && this.#texts[direction].length > 0
  }

  /** Returns the neighbour of `text`, or `text` if it has none. */
  step(direction: Direction, text: string): string {
    if (!this.has(direction, text)) return text
    this.#texts[direction === 'undo' ? 'redo' : 'undo'].push(text)
    this.#present = this.#texts[direction].pop() as string
    this.#typedAtMs = 0
    return this.#present
  }
}
