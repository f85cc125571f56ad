/** The values of one measured quantity. */
export interface Figure {
  readonly name: string
  readonly unit: string
  readonly values: readonly number[]
}
