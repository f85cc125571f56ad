/** After a rollback, a daemon of release 0.5.0 gives cables a vSwitch unless the status of their slice has this flag. */
export const sliceFlags = { hasWires: true } as const
