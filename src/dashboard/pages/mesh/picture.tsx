/** Draws the members of the mesh, and the path from this host to each. */
import type { VNode } from 'preact'
import type { HostRow } from '#api/results.ts'
import { printable } from '#core/base/printable.ts'
import { shortHostName } from '#picture/map/hosts.ts'
import { arrangeMesh, type DrawnHost, maxDrawnHosts, meshSize } from '#picture/mesh.ts'
import { formatRtt, lastSeenOf } from './parts.tsx'

const lineHeight = 15
/** The place of a round trip on its line, clear of this host's box. */
const labelShare = 0.62
const ownBox = { x: 140, y: 60 }

export function MeshPicture({ hosts }: { readonly hosts: readonly HostRow[] }): VNode | null {
  if (hosts.length < 2) return null
  const drawn = arrangeMesh(hosts)
  return (
    <figure>
      <svg viewBox={`0 0 ${meshSize.x} ${meshSize.y}`} role="img" aria-label="Paths from this host">
        {drawn.map((one) => (
          <Path key={one.host.id} {...one} />
        ))}
        {drawn.map((one) => (
          <Host key={one.host.id} {...one} />
        ))}
      </svg>
      <figcaption class="dim">
        Paths from this host. Solid: direct. Dashed: through a relay. Dotted: not connected.
        {hosts.length > maxDrawnHosts && ` The picture has the first ${maxDrawnHosts} members of the table.`}
      </figcaption>
    </figure>
  )
}

function Path({ host, from, x, y, path }: DrawnHost): VNode | null {
  if (from === null) return null
  return (
    <g class={`path ${path}`} data-path-to={host.name}>
      <line x1={from.x} y1={from.y} x2={x} y2={y} />
      <text x={from.x + (x - from.x) * labelShare} y={from.y + (y - from.y) * labelShare + 4}>
        {formatRtt(host.rttMs)}
      </text>
    </g>
  )
}

function Host({ host, x, y }: DrawnHost): VNode {
  const details = [host.addresses?.[0] ?? '', host.self ? 'this host' : lastSeenOf(host, 'seen ')]
  const top = y + nameOffset(host, y)
  return (
    <g class={`drawn-host ${host.state}`} data-drawn-host={host.name}>
      {host.self ? (
        <rect x={x - ownBox.x / 2} y={y - ownBox.y / 2} width={ownBox.x} height={ownBox.y} rx={10} />
      ) : (
        <circle cx={x} cy={y} r={8} />
      )}
      <text class="name" x={x} y={top}>
        {shortHostName(printable(host.name))}
      </text>
      {details.map((text, index) => (
        <text key={index} x={x} y={top + (index + 1) * lineHeight}>
          {printable(text)}
        </text>
      ))}
    </g>
  )
}

/** Returns how far below a host its name stands: inside the box of this host, and outside the ring for the others. */
function nameOffset({ self }: HostRow, y: number): number {
  if (self) return -10
  return y < meshSize.y / 2 - 1 ? -16 - 2 * lineHeight : 26
}
