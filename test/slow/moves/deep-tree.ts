/** Commands for a machine: one nests folders too deep for a copy, and one undoes that. */
const levels = 'd/'.repeat(1_400)

export const nestTooDeep = `for top in x y z; do mkdir -p /$top/${levels}; done; mv /z /y/${levels}; mv /y /x/${levels}`
export const flatten = `[ -e /y ] || mv /x/${levels}y /`
export const tooDeep = 'nested more than 4,000 deep'
