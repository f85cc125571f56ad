/** The program of the thread in task-thread.ts. It answers each task with its result or its error. */
import { parentPort } from 'node:worker_threads'
import { errorData } from '#core/base/errors.ts'
import { runTask } from './tasks.ts'

parentPort?.on('message', (task: Parameters<typeof runTask>) => {
  try {
    parentPort?.postMessage({ result: runTask(...task) }, [])
  } catch (error: unknown) {
    parentPort?.postMessage({ error: errorData(error) }, [])
  }
})
