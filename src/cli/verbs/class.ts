import { buildRouteMap, type RouteMap } from '@stricli/core'
import type { Context } from '../base/context.ts'
import { collect } from './class/collect.ts'
import { grade } from './class/grade.ts'
import { end, pause, reset, resume } from './class/lifecycle.ts'
import { list } from './class/list.ts'
import { start } from './class/start.ts'
import { links } from './class/links.ts'
import { serve } from './class/serve.ts'
import { update } from './class/update.ts'
import { withdraw } from './class/withdraw.ts'

export const classVerb: RouteMap<Context> = buildRouteMap({
  routes: {
    start,
    list,
    links,
    serve,
    withdraw,
    pause,
    resume,
    update,
    reset,
    grade,
    collect,
    end
  },
  docs: { brief: 'Run a copy of an exercise for each student, and grade them' }
})
