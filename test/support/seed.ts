/**
 * The seed of property tests, fuzzing and chaos. The test runner loads this file into every test process.
 * `TEST_SEED=N` selects other inputs.
 */
import { configureGlobal } from 'fast-check'

export const seed: number = Number(process.env['TEST_SEED'] ?? 1)
if (!Number.isSafeInteger(seed)) throw new Error('TEST_SEED is no whole number; try TEST_SEED=2')
configureGlobal({ seed })
