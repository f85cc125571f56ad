import { Component, type ComponentClass, type VNode } from 'preact'

/** Returns a component that is drawn again only if one of its properties has changed. */
export function pure<P extends object>(draw: (props: P) => VNode): ComponentClass<P> {
  return class extends Component<P> {
    override shouldComponentUpdate(next: P): boolean {
      const now = this.props as P
      return (Object.keys(next) as (keyof P)[]).some((key) => next[key] !== now[key])
    }

    override render(): VNode {
      return draw(this.props)
    }
  }
}
