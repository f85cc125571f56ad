/** Reads the checks of a file that a user names. */
import { existsSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { decodeText } from '#core/base/text-file.ts'
import type { Check } from '#core/spec/check.ts'
import { type ChecksOptions, parseChecks } from '#topology/checks/read.ts'
import { readFileAt } from '../base/user-file.ts'
import { findTopologyFile, readBeside } from './topology-file.ts'
import type { UsedFiles } from './used-files.ts'

/** Reads a file with `checks:`, which can be a topology file or its folder. Throws ViolinError. */
export function readChecksFile(
  path: string,
  options: Pick<ChecksOptions, 'variables' | 'entities'> = {},
  used?: UsedFiles
): Check[] {
  const isFolder = existsSync(path) && statSync(path).isDirectory()
  const file = isFolder ? findTopologyFile(path, 'violin check NAME') : path
  const text = decodeText(readFileAt(file, 'choose a file with `checks:`'), file)
  return parseChecks(text, { ...options, file, readFile: readBeside(dirname(file), used).readFile })
}
