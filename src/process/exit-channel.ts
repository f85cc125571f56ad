/** The diagnostics channel that gets the exit status just before a program ends (program.ts). Node's event `exit` never comes. */
export const exitChannel = 'violin:exit'
