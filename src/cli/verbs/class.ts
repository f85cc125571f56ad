import { buildRouteMap, type RouteMap } from '@stricli/core'
import type { Context } from '../base/context.ts'
import { list } from '../class/list.ts'

export const classVerb: RouteMap<Context> = buildRouteMap({
  routes: {
    list
  },
  docs: { brief: 'Run a copy of an exercise for each student, and grade them' }
})
