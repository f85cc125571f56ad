/**
 * Sessions that freeze a machine while a lab's folder is mirrored. A slice serves these programs itself. They are
 * programs, and no fields of the request, so that older daemons pass them on and an older slice only fails to find them.
 */

/** Prints an id when the machine is frozen. The freeze ends with the session. With an argument, it only succeeds. */
export const freezeProgram = '/violin/freeze'
/** The same for a machine that waits for its mirror. Its programs start after the session. */
export const holdStartProgram = '/violin/hold-start'
/** Takes such an id and a command, which runs although the machine is frozen or has not started. */
export const whileFrozenProgram = '/violin/while-frozen'
/** A freeze also ends after this time without input, as when its command is suspended. */
export const freezeLeaseMs = 60_000
