/** Reads the task of an exercise, with the pictures and handouts beside it. */
import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { isBelow, readFileAt } from '#client/base/user-file.ts'
import { reportFileNote } from '#client/input/file-notes.ts'
import type { UsedFiles } from '#client/input/used-files.ts'
import { reasonOf } from '#core/base/errors.ts'
import { decodeSpreadsheetText } from '#core/base/text-file.ts'
import type { Class } from '#core/class/class.ts'
import { linkedPaths, maxTaskFilesBytes, type Task } from '#core/class/task-files.ts'

/** Returns the file of the task; undefined: the exercise has none. Other Markdown files may contain the solution. */
export function taskFileOf({ exercise: { file } }: Class): string | undefined {
  const isFolder = statSync(file, { throwIfNoEntry: false })?.isDirectory() === true
  const own = isFolder ? [] : [`${file.replace(/(?:\.(?:violin|clab))?\.\w+$/, '')}.task.md`]
  return [...own, join(isFolder ? file : dirname(file), 'task.md')].find((path) => existsSync(path))
}

/** Prints the name of each linked file, because students can read it. Throws ViolinError. */
export function readTask(stored: Class, used: UsedFiles): Task {
  const file = taskFileOf(stored)
  if (file === undefined) return { text: '', files: [] }
  used.add(file)
  const text = decodeSpreadsheetText(readFileAt(file, 'correct or rename the task'), file)
  let room = maxTaskFilesBytes
  const files = linkedPaths(text).flatMap((path) => {
    try {
      const data = readLinkedFile(dirname(file), path, room)
      room -= data.length
      reportFileNote(`the students get ${path} with the task`)
      return { path, content: data.toString('base64') }
    } catch (error: unknown) {
      reportFileNote(`the students do not get ${path} with the task: ${reasonOf(error)}`)
      return []
    }
  })
  return { text, files }
}

function readLinkedFile(folder: string, path: string, room: number): Buffer {
  const real = realpathSync.native(join(folder, path))
  if (!isBelow(real, realpathSync.native(folder))) throw new Error('it is outside the folder of the task')
  const stats = statSync(real)
  if (!stats.isFile()) throw new Error('it is not a regular file')
  if (stats.size > room) throw new Error(`the files of the task exceed ${maxTaskFilesBytes / 2 ** 20} MiB`)
  return readFileSync(real)
}
