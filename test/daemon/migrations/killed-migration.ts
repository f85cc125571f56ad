/** Converts the folder of the first argument, and kills itself `before` or `after` its first rename. */
import { promises } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { errorData } from '#core/base/errors.ts'
import { migrate } from './migrated.ts'

const [dir = '', moment] = process.argv.slice(2)
const { rename } = promises
promises.rename = async (from, to) => {
  if (moment === 'before') process.kill(process.pid, 'SIGKILL')
  await rename(from, to)
  if (moment === 'after') process.kill(process.pid, 'SIGKILL')
}
syncBuiltinESMExports()
await migrate(dir).catch((error: unknown) => {
  const { message, remedy } = errorData(error)
  console.log(`${message}; ${remedy}`)
})
