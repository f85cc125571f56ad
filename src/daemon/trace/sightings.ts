/** Checks the sightings that hosts report, because a slice runs next to untrusted guests. */
import * as z from 'zod'
import { parseJson } from '#core/base/json.ts'
import { icmpProblems } from '#core/trace/packet.ts'
import { type HostSighting, trunkRoles } from '#core/trace/sighting.ts'

const word = z.string().regex(/^[\w.:-]{0,128}$/)
const byte = z.int().min(0).max(255)
const direction = z.enum(['request', 'reply'])
const macs = { sourceMac: word, destinationMac: word }

const frame = z.union([
  z.object({
    ...macs,
    kind: direction,
    stamp: word,
    source: word,
    destination: word,
    ttl: byte,
    isFragment: z.boolean(),
    tunnel: z.object({ kind: word, ttl: byte }).nullable(),
    tcp: z.object({ port: z.int().min(0).max(65_535), isReset: z.boolean() }).exactOptional()
  }),
  z.object({
    ...macs,
    kind: z.literal('error'),
    stamp: word,
    source: word,
    about: direction,
    problem: z.enum(icmpProblems),
    mtu: z.int().min(0)
  }),
  z.object({ ...macs, kind: z.enum(['solicitation', 'advertisement']), address: word })
])

const common = { lan: word, frame, atMs: z.number() }
const sighting: z.ZodType<HostSighting> = z.union([
  z.object({ ...common, point: z.enum(['sent', 'received']), port: word }),
  z.object({ ...common, point: z.literal('dropped'), port: word.nullable(), reason: word }),
  z.object({ ...common, point: z.literal('to-trunk'), peer: word }),
  z.object({ ...common, point: z.literal('from-trunk'), peer: word, role: z.enum(trunkRoles) })
])

/** Returns the sighting in the payload of a session frame; null: it is not valid. */
export function decodeSighting(payload: Uint8Array): HostSighting | null {
  return sighting.safeParse(parseJson(Buffer.from(payload).toString('utf8'))).data ?? null
}
