/** The private networks. Listing the members of a network can cause traffic, so they are requested only while it is expanded. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { JoinRequestRow, NetworkMember, NetworkRow } from '#api/results.ts'
import { counted } from '#core/base/list-first.ts'
import { printable } from '#core/base/printable.ts'
import { approvalCommand } from '#core/status/problems/networks.ts'
import { describePath } from '#picture/path.ts'
import { ask } from '../../state/api.ts'
import { usePolled } from '../../state/polled.ts'
import { formatRtt, Head, Problem, useFirstRows } from './parts.tsx'

/** Both requests cause messages to other members. */
const everyMs = 15_000

export function Networks(): VNode {
  const { value: networks, problem } = usePolled(() => ask('networks', {}), everyMs)
  return (
    <section class="networks" aria-label="Private networks">
      <h2>Private networks</h2>
      <Problem text={problem} />
      {networks?.map((network) => (
        <Network key={network.id} network={network} />
      ))}
      {networks?.length === 0 && (
        <>
          <p class="dim">There is none yet. A private network connects the hosts themselves:</p>
          <code class="command">violin network create NAME</code>
        </>
      )}
    </section>
  )
}

function Network({ network }: { readonly network: NetworkRow }): VNode {
  const { name, subnet, owner, members, detached, trouble, requests = [] } = network
  const [isExpanded, setExpanded] = useState(false)
  const size = members === null ? admissionOf(network) : counted(members, 'member')
  return (
    <details onToggle={({ currentTarget }) => setExpanded(currentTarget.open)}>
      <summary>
        <b>{printable(name)}</b>{' '}
        <span class="dim">{printable(`${subnet ?? ''} · ${size} · of ${owner}`)}</span>
        {detached !== null && <span class="broken"> not attached</span>}
        {trouble !== undefined && <span class="broken"> no vSwitch</span>}{' '}
        {requests.length > 0 && <span class="badge">{`${requests.length} waiting`}</span>}
      </summary>
      <Problem text={detached ?? trouble ?? ''} />
      {requests.map((request) => (
        <JoinRequest key={request.id} network={name} request={request} />
      ))}
      {isExpanded && members !== null && <NetworkMembers id={network.id} />}
      {members === null && network.awaitsApproval !== true && (
        <>
          <p class="dim">{`Only its members see each other. To ${network.open ? 'join' : 'ask its owner'}:`}</p>
          <code class="command">{printable(`violin network join ${name} --no-lend`)}</code>
        </>
      )}
    </details>
  )
}

function admissionOf({ open, awaitsApproval }: NetworkRow): string {
  if (awaitsApproval === true) return 'awaits approval'
  return open ? 'can join' : 'needs approval'
}

/** Has no button, so that a leaked address of the dashboard cannot admit a host. */
function JoinRequest({
  network,
  request
}: {
  readonly network: string
  readonly request: JoinRequestRow
}): VNode {
  return (
    <>
      <p>
        <b>{printable(request.name)}</b> asks to join. Compare its key, and approve with this command, or add{' '}
        <code>--withdraw</code> to refuse:
      </p>
      <code class="command">{printable(approvalCommand(network, request))}</code>
    </>
  )
}

function NetworkMembers({ id }: { readonly id: string }): VNode {
  const { value: shown, problem } = usePolled(() => ask('network', { name: id }), everyMs)
  const { rows, more } = useFirstRows(shown?.members ?? [])
  return (
    <>
      {[problem, ...(shown?.warnings ?? [])].map((text) => (
        <Problem key={text} text={text} />
      ))}
      <table>
        <Head names={['Member', 'Address', 'Path', 'Round trip']} />
        <tbody>
          {rows.map((member) => (
            <tr key={member.name}>
              <td>{printable(member.name)}</td>
              <td>
                {member.address}
                {member.routes.map((route) => (
                  <small key={route}>{`routes ${route}`}</small>
                ))}
              </td>
              <td>{printable(pathOf(member))}</td>
              <td>{member.self ? '' : formatRtt(member.rttMs)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {more}
    </>
  )
}

function pathOf({ self, path, ...way }: NetworkMember): string {
  if (self) return 'this host'
  return path === null ? 'not probed' : describePath({ ...way, path })
}
