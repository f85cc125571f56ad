import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { releaseChangelog, shippedOnly } from '../../tools/release.ts'
import { thirdPartyOf } from '../../tools/third-party.ts'
import manifest from '../../package.json' with { type: 'json' }

test('a release takes over the open part of the changelog, and needs one', () => {
  const text = '# Changelog\n\n## Unreleased\n- new\n\n## 0.1.0\n- old\n'
  const released = releaseChangelog(text, '0.2.0')
  assert.equal(released, '# Changelog\n\n## 0.2.0\n- new\n\n## 0.1.0\n- old\n')
  assert.equal(releaseChangelog(released, '0.2.0'), released)
  assert.throws(() => releaseChangelog(released, '0.3.0'), /has no part `## Unreleased`/)
})

test('the Python package has the version of the program', () => {
  const python = readFileSync(new URL('../../python/pyproject.toml', import.meta.url), 'utf8')
  assert.equal(/^version = "(.*)"$/m.exec(python)?.[1], manifest.version)
})

test('an SBOM lists what is shipped, and not what builds it', () => {
  const sbom = {
    components: [{ 'bom-ref': 'yaml@2.9.1' }, { 'bom-ref': 'esbuild@0.28.2' }],
    dependencies: [
      { ref: 'violin@0.2.0', dependsOn: ['yaml@2.9.1', 'esbuild@0.28.2'] },
      { ref: 'yaml@2.9.1', dependsOn: [] },
      { ref: 'esbuild@0.28.2', dependsOn: [] }
    ]
  }
  assert.deepEqual(shippedOnly(sbom, new Set(['yaml@2.9.1'])), {
    components: [{ 'bom-ref': 'yaml@2.9.1' }],
    dependencies: [
      { ref: 'violin@0.2.0', dependsOn: ['yaml@2.9.1'] },
      { ref: 'yaml@2.9.1', dependsOn: [] }
    ]
  })
})

test('names the packages of a bundle once, with their licences', () => {
  const root = fileURLToPath(new URL('../..', import.meta.url))
  const sources = [
    'src/cli/main.ts',
    'node_modules/yaml/dist/index.js',
    'node_modules/yaml/dist/public-api.js'
  ]
  const [yaml, ...others] = thirdPartyOf(root, sources)
  assert.deepEqual(others, [])
  assert.match(yaml?.ref ?? '', /^yaml@\d/)
  assert.equal(yaml?.license, 'ISC')
  assert.match(yaml?.text ?? '', /Permission to use, copy/)
})
