/** Messages for mistakes in the syntax of YAML. The texts of the library use the terms of its grammar. */
import type { ErrorCode, YAMLError } from 'yaml'

type Message = readonly [problem: string, remedy: string]

const quoteIt = 'put the value in quotes'
const indentation: Message = [
  'the indentation does not match the lines around it, or a colon is missing',
  'align keys of the same level, and write each as `key: value`'
]
const mark: Message = ['a misplaced `&`, `*` or `!`', quoteIt]
const tag: Message = ['a value that begins with `!` is a tag, which is not supported', quoteIt]

const messages: Readonly<Record<ErrorCode, Message>> = {
  ALIAS_PROPS: mark,
  BAD_ALIAS: mark,
  BAD_PROP_ORDER: mark,
  MULTIPLE_ANCHORS: mark,
  MULTIPLE_TAGS: mark,
  BAD_COLLECTION_TYPE: tag,
  TAG_RESOLVE_FAILED: tag,
  BAD_DIRECTIVE: ['a line that begins with `%` is not supported', 'remove it'],
  BAD_DQ_ESCAPE: ['an unknown escape after `\\`', 'use single quotes, or write `\\\\`'],
  BAD_INDENT: indentation,
  MULTILINE_IMPLICIT_KEY: indentation,
  BAD_SCALAR_START: ['a value begins with a character that YAML reserves', quoteIt],
  BLOCK_AS_IMPLICIT_KEY: [
    'a second key follows a value',
    'align keys of the same level, and put a value that contains `: ` in quotes'
  ],
  BLOCK_IN_FLOW: ['a comma is missing inside `{ }` or `[ ]`', 'separate the entries by commas'],
  DUPLICATE_KEY: ['a duplicate key', 'remove or rename one'],
  KEY_OVER_1024_CHARS: ['a key is longer than 1024 characters', 'shorten it'],
  MISSING_CHAR: indentation,
  MULTIPLE_DOCS: ['a second YAML document starts here', 'remove the `---`, or use one file for each'],
  NON_STRING_KEY: ['a key that is not a string', 'use a name as the key'],
  RESOURCE_EXHAUSTION: ['nested too deeply', 'use fewer levels'],
  TAB_AS_INDENT: ['a tab indents this line', 'indent with spaces'],
  UNEXPECTED_TOKEN: [
    'unexpected text',
    'check the indentation, commas and brackets, or put the value in quotes'
  ],
  IMPOSSIBLE: ['unexpected text', 'check the indentation, commas and brackets']
}

/** One code of the library covers several mistakes, which only its text distinguishes. */
const byText: readonly (readonly [RegExp, Message])[] = [
  [/^Maximum call stack/, messages.RESOURCE_EXHAUSTION],
  [/^Missing closing .quote/, ['a quote is not closed', 'add the closing quote']],
  [/end with a }/, ['a `{` is not closed', 'add the `}`, and put a value with `${…}` in quotes']],
  [/end with a ]/, ['a `[` is not closed', 'add the `]`']],
  [/^Missing , /, messages.BLOCK_IN_FLOW],
  [/^Comments must be separated/, ['a `#` follows a value without a space', 'add a space before it']]
]

export function describeYamlError({ code, message }: YAMLError): Message {
  return byText.find(([pattern]) => pattern.test(message))?.[1] ?? messages[code]
}
