/** Gathers the results of ended students for the trash, and reads them again. They have the layout of a class's folder. */
import { link, mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { nullOn, ViolinError } from '#core/base/errors.ts'
import { parseJson } from '#core/base/json.ts'
import { isName } from '#core/base/name.ts'
import type { Class } from '#core/class/class.ts'
import {
  classesFolder,
  classFileName,
  classFolder,
  listClasses,
  readClass,
  storedClass
} from '#store/classes/class-file.ts'
import { filesBelow } from './saved.ts'

/** Returns a new folder with the results of some students of a class. */
export async function gatherEnded(dir: string, ended: Class): Promise<string> {
  const source = classFolder(dir, ended.name)
  const staging = join(classesFolder(dir), '.ending')
  await rm(staging, { recursive: true, force: true })
  await mkdir(staging, { mode: 0o700 })
  await writeFile(join(staging, classFileName), JSON.stringify(ended), { mode: 0o600, flush: true })
  for (const path of await resultsAndVersions(source, ended)) {
    await mkdir(dirname(join(staging, path)), { recursive: true, mode: 0o700 })
    await link(join(source, path), join(staging, path))
  }
  return staging
}

/** Returns the class `name` with the ended students of a folder, and the files that it lacks. Throws ViolinError. */
export async function withEnded(
  dir: string,
  name: string,
  folder: string
): Promise<{ readonly content: Class; readonly files: readonly (readonly [string, Uint8Array])[] }> {
  const ended = storedClass.parse(parseJson(await readFile(join(folder, classFileName), 'utf8')))
  const students = ended.students.map((student) => {
    const { unfinished: _, ...rest } = student
    return { ...rest, copy: `${name}-${student.id}` }
  })
  if (!isName(name) || !students.every(({ copy }) => isName(copy)))
    throw new ViolinError(
      'usage',
      `${name} is not a valid name for this class`,
      'choose a short one, such as old'
    )
  const taken = (what: string): ViolinError =>
    new ViolinError(
      'name-taken',
      `the class ${name} has ${what}`,
      'add another name to the command, such as old'
    )
  const present = (await listClasses(dir)).includes(name) ? await readClass(dir, name) : null
  const twice = present?.students.find(({ id, key }) =>
    students.some((one) => one.id === id || one.key === key)
  )
  if (twice !== undefined) throw taken(`a student ${twice.id}`)
  const files: [string, Uint8Array][] = []
  for (const path of await resultsAndVersions(folder, ended)) {
    const target = join(classFolder(dir, name), path)
    const data = await readFile(join(folder, path))
    const existing = present && (await readFile(target).catch(nullOn('ENOENT')))
    if (existing === null) files.push([target, data])
    else if (!existing.equals(data)) throw taken('another exercise')
  }
  return {
    content: { ...(present ?? ended), name, students: [...(present?.students ?? []), ...students] },
    files
  }
}

/** Omits the links and the settings of the pages, so that a restored class admits nobody. */
async function resultsAndVersions(folder: string, { students }: Class): Promise<string[]> {
  const ids = new Set(students.map(({ id }) => id))
  return (await filesBelow(folder)).filter((path) => {
    const [top, student = ''] = path.split('/')
    return top === 'versions' || (top === 'results' && ids.has(student))
  })
}
