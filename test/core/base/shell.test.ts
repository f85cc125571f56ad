import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseScript, splitWords } from '#core/base/shell.ts'

test('a command is split into words as in a shell', () => {
  for (const [command, words] of [
    ['', []],
    ['  sleep   1d ', ['sleep', '1d']],
    [`sh -c 'echo "a  b"'`, ['sh', '-c', 'echo "a  b"']],
    [`a"b c"'d e' ""`, ['ab cd e', '']],
    [String.raw`a\ b "\"\n" \'`, ['a b', String.raw`"\n`, "'"]]
  ] as const)
    assert.deepEqual(splitWords(command), words, command)
})

test('a script is split into simple commands with their lines', () => {
  // Each command is its line, `>` if it is nested, and its words.
  for (const [script, expected] of [
    ['a 1; b && c | d & e # f; g\n\nh x#y', '1:a,1 1:b 1:c 1:d 1:e 3:h,x#y'],
    [`a 'b;\nc' "#\\"" \\; ''\nd \\\n e\nf`, '1:a,b;\nc,#",;, 3:d,e 5:f'],
    ['A=1 a B=2 >x 2>&1 <y &>z eth0>w', '1:a,B=2,eth0'],
    ['n=$((1<<10))\n((n = (n<<1)))\nl=(x y)\na <<<b\nc', '4:a 5:c'],
    [`a <<'E-1' <<-F | b\nit's\nE-1\nx\n\tF\nc "<<G"\nd`, '1:a 1:b 6:c,<<G 7:d'],
    ['a "$(b ")")" `c` <(d) ${e%;*}', '1>b,) 1>c 1>d 1:a,$(),$(),$(),${e%;*}'],
    ['if ! a; then\nb fi\nelse c; fi; d', '1>a 2>b,fi 3>c 3:d'],
    ['for i in x y; do a; done; for ((;;)); do b; done; c', '1>a 1>b 1:c'],
    ['f() { a; }\nfunction g { b; }\n(c); d', '1>a 2>b 3>c 3:d'],
    ['(case $x in\nu|v) a;;\n(w) b;;\nesac); c', '2>a 3>b 4:c'],
    ["a; b 'open\nc", '1:a']
  ] as const) {
    const found = parseScript(script).map(
      ({ line, isNested, words }) => `${line}${isNested ? '>' : ':'}${words.join()}`
    )
    assert.equal(found.join(' '), expected, script)
  }
})

test('deep nesting exhausts no stack', () => {
  assert.equal(parseScript(`${'$('.repeat(50_000)}a`).length, 1)
})
