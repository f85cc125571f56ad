/** Stores each class in `classes/NAME/class.json` of the host's folder. The end of a class moves its whole folder to the trash. */
import { existsSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import * as z from 'zod'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { parseJson } from '#core/base/json.ts'
import { isName } from '#core/base/name.ts'
import { someOf } from '#core/base/suggest.ts'
import type { Class } from '#core/class/class.ts'
import { machineDrivers } from '#core/spec/drivers.ts'
import { makeFolder, replaceFile } from '#process/durable.ts'

export const classFileName = 'class.json'

export const validName: z.ZodType<string> = z.string().refine(isName)
export const storedClass: z.ZodType<Class> = z.object({
  format: z.literal(1),
  name: validName,
  exercise: z.object({
    file: z.string(),
    variables: z.record(z.string(), z.string()),
    driver: z.enum(machineDrivers).exactOptional(),
    labRoot: z.string().exactOptional(),
    checks: z.string().exactOptional(),
    hosts: z.array(z.string()).exactOptional()
  }),
  delimiter: z.string().length(1),
  students: z.array(
    z.object({
      id: validName,
      name: z.string(),
      key: z.string(),
      email: z.string().exactOptional(),
      host: z.string().nullable(),
      hostId: z.string().nullable().exactOptional(),
      copy: validName,
      violin: z.string().nullable(),
      version: z.int().min(1).exactOptional(),
      unfinished: z.int().exactOptional(),
      startedMs: z.int().exactOptional(),
      cells: z.record(z.string(), z.string()).exactOptional()
    })
  )
})

/** Returns the folder of a class, which only the host's user can read. `name` must be a valid name. */
export function classFolder(dir: string, name: string): string {
  return join(classesFolder(dir), name)
}

export function classesFolder(dir: string): string {
  return join(dir, 'classes')
}

function classFile(dir: string, name: string): string {
  return join(classFolder(dir, name), classFileName)
}

/** Returns the names of the classes of a host, sorted. */
export async function listClasses(dir: string): Promise<string[]> {
  const names = existsSync(classesFolder(dir)) ? await readdir(classesFolder(dir)) : []
  return names.filter((name) => isName(name) && existsSync(classFile(dir, name))).toSorted()
}

/** Reads a class. Throws ViolinError `usage` if there is none of that name, or `store-damaged`. */
export async function readClass(dir: string, name: string): Promise<Class> {
  const names = await listClasses(dir)
  if (!names.includes(name))
    throw new ViolinError(
      'usage',
      `this host has no class ${name}`,
      names.length === 0 ? 'start one: violin class start FILE ROSTER' : `choose ${someOf(names)}`
    )
  const file = classFile(dir, name)
  const damaged = (why: string): ViolinError =>
    new ViolinError(
      'store-damaged',
      `${file} cannot be read: ${why}`,
      'restore the file, or remove it and delete the copies with `violin down`'
    )
  const text = await readFile(file, 'utf8').catch((error: unknown) => {
    throw damaged(reasonOf(error))
  })
  const { data } = storedClass.safeParse(parseJson(text))
  if (data?.name !== name) throw damaged('it is damaged, or from a later release')
  return data
}

export async function writeClass(dir: string, content: Class): Promise<void> {
  await makeFolder(classFolder(dir, content.name), 0o700)
  await replaceFile(classFile(dir, content.name), `${JSON.stringify(content, null, 2)}\n`, 0o600)
}
