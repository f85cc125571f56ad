/** Decoders of an application's data: Compose files, their variables, shared folders, and the state of a program. */
import assert from 'node:assert/strict'
import { buffer } from 'node:stream/consumers'
import { readTar } from '#archive/tar.ts'
import { tarEnd, tarHeader, tarPadding } from '#archive/write-tar.ts'
import { parseEntries } from '#client/lab-folder/listing.ts'
import { ViolinError } from '#core/base/errors.ts'
import { parseProgramReport } from '#core/status/program.ts'
import { parseCompose } from '#importer/formats/compose/compose.ts'
import { composeReferences } from '#importer/formats/compose/variables.ts'
import { parseEnvFile, VariableError } from '#importer/formats/env-file.ts'
import { checkedArchive } from '#slice/machines/unpack-folder.ts'
import { bytesOf, type Target, text } from '../target.ts'

const composeFiles: Target = {
  name: 'Compose file',
  enters: [
    'importer/formats/compose/compose.ts parseCompose',
    'importer/formats/compose/files.ts parseComposeYaml'
  ],
  form: 'text',
  samples: [bytesOf('x-a: &a { image: redis }\nservices:\n  web:\n    <<: *a\n    ports: ["80:80"]\n')],
  maxBytes: 4_096,
  weight: 0.3,
  decode(bytes) {
    try {
      return parseCompose(text(bytes), 'compose.yaml') !== null
    } catch (error: unknown) {
      if (!(error instanceof ViolinError)) throw error
      return false
    }
  }
}

const variables: Target = {
  name: 'variables of Compose',
  enters: ['importer/formats/env-file.ts parseEnvFile'],
  form: 'text',
  samples: [bytesOf('A=1\nexport B="two\\n" # words\r\nC=${A:-${B}} $A $$\nD=\'${A}\'\n')],
  maxBytes: 4_096,
  weight: 1,
  decode(bytes) {
    try {
      const nothing = (): undefined => undefined
      return parseEnvFile(text(bytes), composeReferences(nothing, nothing)).size > 0
    } catch (error: unknown) {
      if (!(error instanceof VariableError)) throw error
      return false
    }
  }
}

const programReports: Target = {
  name: 'state of a program',
  enters: ['core/status/program.ts parseProgramReport'],
  form: 'text',
  samples: ['restarting 1 3\n', 'running - 0\n'].map(bytesOf),
  maxBytes: 256,
  weight: 1,
  decode(bytes) {
    const report = parseProgramReport(text(bytes))
    assert.ok((report?.exitStatus ?? 0) <= 255)
    return report !== null
  }
}

const maxEntries = 3
const folder = Buffer.concat([
  tarHeader({ kind: 'folder', name: 'a', target: '', mode: 0o755, size: 0 }),
  tarHeader({ kind: 'link', name: 'a/link', target: 'file', mode: 0o777, size: 0 }),
  tarHeader({ kind: 'file', name: 'a/file', target: '', mode: 0o4755, size: 4 }),
  bytesOf('text'),
  tarPadding(4),
  tarEnd
])

const sharedFolders: Target = {
  name: 'archive of a shared folder',
  enters: ['slice/machines/unpack-folder.ts unpackFolder'],
  form: 'bytes',
  samples: [folder],
  maxBytes: 8_192,
  weight: 0.2,
  async decode(bytes) {
    const checked = await buffer(checkedArchive(ReadableStream.from([bytes]), maxEntries)).catch(
      (error: unknown) => {
        if ((error as Error).constructor !== Error) throw error
        return null
      }
    )
    if (checked === null) return false
    let entries = 0
    for await (const { name, mode } of readTar(ReadableStream.from([checked]))) {
      entries += 1
      assert.ok(entries <= maxEntries)
      assert.doesNotMatch(name, /^\/|(^|\/)\.\.(\/|$)/)
      assert.ok(mode === 0o644 || mode === 0o755)
    }
    return true
  }
}

const listings: Target = {
  name: 'listing of a mirrored folder',
  enters: ['client/lab-folder/listing.ts parseEntries'],
  form: 'text',
  samples: [bytesOf('0 0 81a4 12 1700000000 2023-11-14 22:13:20.000000000 +0000 7 ./a b\n')],
  maxBytes: 1_024,
  weight: 1,
  decode(bytes) {
    const entries = [...parseEntries(text(bytes)).values()]
    assert.ok(entries.every(({ mode, size, uid, gid }) => [mode, size, uid, gid].every((one) => one >= 0)))
    return entries.length > 0
  }
}

export const applications: readonly Target[] = [
  composeFiles,
  variables,
  programReports,
  sharedFolders,
  listings
]
