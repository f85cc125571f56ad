/** Expands `links:` into vLANs and vNICs, and checks cables. */
import { closestMatch } from '#core/base/suggest.ts'
import { maxCableEnds, type TopologyLan } from '#core/spec/spec.ts'
import type { PlacedEntity } from '../entities.ts'
import type { FileEntity, FileLan, FileNic, TopologyFile } from '../schema.ts'
import type { Path, Source } from '../yaml/source.ts'

/** Returns the file with its `links:` written out. Throws ViolinError `topology-invalid`. */
export function expandLinks(source: Source, file: TopologyFile): TopologyFile {
  if (file.links === undefined) return file
  const lans = new Map<string, FileLan>(Object.entries(file.lans))
  const sections = {
    hosts: new Map(Object.entries(file.hosts ?? {})),
    routers: new Map(Object.entries(file.routers ?? {}))
  }
  for (const [lan, { ends, ...words }] of Object.entries(file.links)) {
    if (lans.has(lan))
      throw source.errorAt(['links', lan], `a vLAN is also named ${lan}`, 'rename one of them', 'key')
    lans.set(lan, { ...words, cable: true })
    source.redirect(['lans', lan], ['links', lan])
    for (const [index, end] of ends.entries()) {
      const at = ['links', lan, 'ends', index]
      const [, entity, name] = /^([^:]+):([^:]+)$/.exec(end) ?? []
      if (entity === undefined || name === undefined)
        throw source.errorAt(
          at,
          `${JSON.stringify(end)} is not an interface`,
          'write it as MACHINE:NIC, such as r1:eth0'
        )
      const section = sections.hosts.has(entity) ? 'hosts' : 'routers'
      const written = sections[section].get(entity)
      if (written === undefined) {
        const suggestion = closestMatch(entity, [...sections.hosts.keys(), ...sections.routers.keys()])
        const remedy =
          suggestion === null ? 'add it to `hosts:` or `routers:`' : `did you mean ${suggestion}?`
        throw source.errorAt(at, `there is no machine ${JSON.stringify(entity)}`, remedy)
      }
      sections[section].set(entity, withNic(source, [section, entity], written ?? {}, { name, lan }, at))
    }
  }
  return {
    ...file,
    lans: Object.fromEntries(lans),
    hosts: Object.fromEntries(sections.hosts),
    routers: Object.fromEntries(sections.routers)
  }
}

/** Appends a vNIC, whose errors are reported at `at`. */
function withNic(source: Source, path: Path, entity: FileEntity, nic: FileNic, at: Path): FileEntity {
  const { lan, ip, ipv6, link, ...rest } = entity
  if (lan !== undefined && entity.nics === undefined) {
    const own = {
      lan,
      ...(ip === undefined ? {} : { ip }),
      ...(ipv6 === undefined ? {} : { ipv6 }),
      ...(link === undefined ? {} : { link })
    }
    source.redirect([...path, 'nics', 0], path)
    return withNic(source, path, { ...rest, nics: [own] }, nic, at)
  }
  if (lan === undefined && (ip ?? ipv6 ?? link) !== undefined)
    throw source.errorAt(
      path,
      'an address or a link without a vLAN',
      'write the cable as a vLAN with `cable: true`, and add `lan:`',
      'key'
    )
  const { nics = [] } = entity
  source.redirect([...path, 'nics', nics.length], at)
  return { ...entity, nics: [...nics, nic] }
}

/** Throws ViolinError `topology-invalid` for a cable with too many vNICs. */
export function checkCables(
  source: Source,
  lans: readonly TopologyLan[],
  entities: readonly PlacedEntity[]
): void {
  const nicsOf = Map.groupBy(
    entities.flatMap(({ entity }) => entity.nics),
    ({ lan }) => lan
  )
  for (const { name, cable } of lans) {
    const ends = nicsOf.get(name)?.length ?? 0
    if (cable === true && ends > maxCableEnds)
      throw source.errorAt(
        ['lans', name],
        `the cable ${name} has ${ends} ends instead of ${maxCableEnds}`,
        'use a vLAN without `cable:`',
        'key'
      )
  }
}
