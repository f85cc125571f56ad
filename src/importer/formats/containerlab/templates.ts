/** Explains the Go templates in a containerlab file, which VIOLIN does not expand. */
import { ViolinError } from '#core/base/errors.ts'
import type { Notes } from '../../foreign.ts'
import { ContainerlabFile } from './file.ts'

/** Reads a file whose templates, if it has any, are inside values. Throws `topology-invalid`. */
export function readWithoutTemplates(text: string, file: string, notes: Notes): ContainerlabFile {
  const lineOf = (pattern: RegExp): number => text.split(/\r\n?|\n/).findIndex((one) => pattern.test(one)) + 1
  const line = lineOf(/^[^#]*\{\{/)
  if (line > 0)
    notes.add(
      { file, line },
      'variables',
      'a Go template stays as written; replace each `{{ … }}` by its result'
    )
  try {
    return new ContainerlabFile(text, file, notes)
  } catch (error: unknown) {
    // A template in quotes is valid YAML, so it is not the cause.
    const unquoted = lineOf(/^[^#"']*\{\{/)
    if (unquoted === 0 || !(error instanceof ViolinError)) throw error
    const plain = file.replace(/[^/]*$/, 'plain.clab.yml')
    throw new ViolinError(
      'topology-invalid',
      `${file}:${unquoted}: VIOLIN does not expand Go templates`,
      `expand them with \`containerlab deploy -t ${file} --export-rendered ${plain}\` or with gomplate, and use that file (docs/guides/import.md)`,
      { cause: error }
    )
  }
}
