/** The diagnostics channel on which a program reports that it has compiled the code that its next start needs (cached-bundle.ts). */
export const warmChannel = 'violin:warm'
