import type { Invariant } from './invariant.ts'

/** Frames neither loop nor arrive twice. */
export const noLoop: Invariant = {
  name: 'no-loop',
  why: 'a frame in a loop circulates for ever: the storm blocks the vLAN',
  createChecker: (world) => ({
    onEvent(event) {
      if (event.kind === 'frame-received') {
        const { path, host } = event
        if (path.includes(host))
          world.violate('no-loop', `a frame looped: hosts ${[...path, host].join(' > ')}`)
        else if (path.length > 2) {
          world.violate(
            'no-loop',
            `a frame passed more than one vSwitch: hosts ${[...path, host].join(' > ')}`
          )
        }
      }
      if (event.kind !== 'frame-delivered' && event.kind !== 'flow-delivered') return
      const { frame, host } = event
      if (frame.reached.indexOf(host) !== frame.reached.length - 1) {
        world.violate('no-loop', `frame ${frame.id} of host ${frame.source} reached host ${host} twice`)
      }
    }
  })
}
