import assert from 'node:assert/strict'
import { test } from 'node:test'
import { status } from '#cli/verbs/status.ts'
import { manualPages } from '../../tools/manual.ts'

const pages = await manualPages()

test('makes a page for each command, with its flags and arguments', () => {
  const page = pages.get('violin-nic-add.1') ?? ''
  assert.match(page, /^violin nic add \(\\-\\-lan LAN\)/m)
  assert.match(page, /^\.B \[\\-\\-timeout\]\nLongest time to wait \[default = 60s\]$/m)
  assert.match(page, /^\.SH ARGUMENTS\n\.TP\n\.B NAME\/MACHINE$/m)
  assert.match(pages.get('violin.1') ?? '', /^\.BR violin\\-nic\\-add \(1\)$/m)
})

test('begins no line of text with a request', () => {
  for (const [name, page] of pages)
    for (const line of page.split('\n'))
      assert.match(line, /^(\.(TH|SH|TP|nf|fi|B|BR|I)\b|[^.']|$)/, `${name}: ${line}`)
})

test('describes each command by its brief', () => {
  assert.ok(pages.get('violin.1')?.includes(`status (1)\n${status.brief}\n`))
  assert.match(
    pages.get('violin-lab-off.1') ?? '',
    /^violin\\-lab\\-off \\- Switch a host of a test mesh off$/m
  )
})
