/** Decoders of container images: their JSON files and their references. */
import assert from 'node:assert/strict'
import { MalformedDataError } from '#core/base/cbor.ts'
import { ViolinError } from '#core/base/errors.ts'
import { isName } from '#core/base/name.ts'
import { imageNameOf, parseReference } from '#core/spec/image-reference.ts'
import { parseMetadata } from '#images/container/format.ts'
import { parseProgram, programOf } from '#images/container/program.ts'
import { layerOf, ociFiles } from '../../images/saved-image.ts'
import { bytesOf, type Target, text } from '../target.ts'

const layer = await layerOf([['a/file', 'text']])

export function refusedIn(error: unknown): false {
  if (!(error instanceof ViolinError) || !['refused', 'too-large'].includes(error.code)) throw error
  return false
}

const metadata: Target = {
  name: 'JSON of a container image',
  enters: ['images/container/format.ts parseMetadata'],
  form: 'json',
  samples: [
    ...ociFiles({ layers: [layer], config: { Env: ['A=b'], Cmd: ['sh'] } })
      .map(([, content]) => new Uint8Array(Buffer.from(content as string)))
      .filter((content) => content[0] === '{'.charCodeAt(0)),
    bytesOf('[{"Config":"a.json","RepoTags":["web:1"],"Layers":["1/layer.tar"]}]')
  ],
  maxBytes: 4096,
  weight: 0.5,
  decode(bytes) {
    let taken = false
    for (const format of ['manifest.json', 'image index', 'image manifest', 'image configuration'] as const)
      try {
        parseMetadata(format, text(bytes))
        taken = true
      } catch (error: unknown) {
        refusedIn(error)
      }
    try {
      assert.doesNotMatch(JSON.stringify(programOf(parseMetadata('image configuration', text(bytes)))), /\n/)
    } catch (error: unknown) {
      refusedIn(error)
    }
    return taken
  }
}

const program: Target = {
  name: 'program of a container image',
  enters: ['images/container/program.ts parseProgram'],
  form: 'json',
  samples: [
    bytesOf(
      JSON.stringify(
        programOf({
          architecture: 'amd64',
          os: 'linux',
          rootfs: { diff_ids: [] },
          config: {
            Env: ['A=b'],
            Cmd: ['sh'],
            User: 'web',
            ExposedPorts: { '80/tcp': {} },
            Healthcheck: { Test: ['CMD', 'true'] }
          }
        })
      )
    )
  ],
  maxBytes: 2048,
  weight: 1,
  decode(bytes) {
    try {
      const { argv, volumes, env } = parseProgram(text(bytes))
      assert.ok([...argv, ...volumes, ...Object.values(env)].every((word) => typeof word === 'string'))
      return true
    } catch (error: unknown) {
      if (!(error instanceof SyntaxError || error instanceof MalformedDataError)) throw error
      return false
    }
  }
}

const references: Target = {
  name: 'reference of a container image',
  enters: ['core/spec/image-reference.ts parseReference'],
  form: 'text',
  samples: ['frrouting/frr:10.2', 'localhost:5000/lab/web:1', `nginx@sha256:${'ab'.repeat(32)}`].map(bytesOf),
  maxBytes: 600,
  weight: 2,
  decode(bytes) {
    const reference = parseReference(text(bytes))
    if (reference === null) return false
    assert.ok(isName(imageNameOf(text(bytes))))
    assert.doesNotMatch(Object.values(reference).join(' '), /[\s/]\.\.?(\/|$)/)
    return true
  }
}

export const containers: readonly Target[] = [metadata, program, references]
