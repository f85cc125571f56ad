/** Creates the parts that store the classes of a teacher, and serve their pages. */
import type { ClassService } from '#api/classes/service.ts'
import type { Service } from '#api/contract.ts'
import type { Log } from '#core/base/log.ts'
import { Classes, type Discard } from './classes.ts'
import { ClassPages } from './pages.ts'

interface Needs {
  readonly dir: string
  readonly log: Log
  readonly discard: Discard
}

export interface Teaching {
  readonly classes: Classes
  readonly pages: ClassPages
  readonly api: ClassService & Pick<Service, 'servePages' | 'checkPages'>
}

/** Creates the parts; `cleanup` closes them. */
export function createTeaching({ dir, log, discard }: Needs, cleanup: AsyncDisposableStack): Teaching {
  const pages = cleanup.adopt(new ClassPages(dir, log), (one) => one.close())
  const classes = new Classes(dir, discard, () => pages.update())
  return {
    classes,
    pages,
    api: {
      ...classes.service,
      servePages: async ({ name, settings }) => ({ port: await pages.serve(name, settings) }),
      checkPages: async () => ({ checks: await pages.checks() })
    }
  }
}
