/** Runs a task on a guest's files in the user namespace of its machine: `guest-tree measure|remove FOLDER NAME [EXCEPT]`. */
import { reasonOf } from '#core/base/errors.ts'
import { runProgram } from '../program.ts'
import { measureTree, removeTree } from './tasks.ts'

runProgram(async () => {
  const [task, folder = '', name = '', except] = process.argv.slice(2)
  try {
    if (task === 'remove') await removeTree(folder, name)
    else process.stdout.write(JSON.stringify(await measureTree(folder, name, except)))
    return 0
  } catch (error: unknown) {
    process.stderr.write(`${reasonOf(error)}\n`)
    return 1
  }
})
