import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileNeeds, forMachines, program } from '../../../support/abilities.ts'
import { scratchFolder } from '../../../support/scratch-folder.ts'

await fileNeeds(...forMachines, program('gcc'))

const library = join(import.meta.dirname, '../../../../src/images/uml-preload-x64.so')
/** Polls a timer as the idle kernel does. With an argument, the timer runs. */
const idleLoop = `#include <time.h>
int main(int count, char **words) {
  timer_t timer;
  struct itimerspec time = { .it_value.tv_sec = count > 1 ? 60 : 0 };
  if (timer_create(CLOCK_MONOTONIC, 0, &timer) || timer_settime(timer, 0, &time, 0)) return 1;
  for (int poll = 0; poll < 10000; poll++) timer_gettime(timer, &time);
}`

test('an idle kernel gets a timer interrupt again only if its timer has expired', (t) => {
  const path = join(scratchFolder(t), 'idle')
  execFileSync('gcc', ['-x', 'c', '-o', path, '-'], { input: idleLoop })
  const options = { env: { LD_PRELOAD: library } }
  assert.equal(spawnSync(path, [], options).signal, 'SIGALRM')
  assert.equal(spawnSync(path, ['running'], options).status, 0)
})
