/**
 * Removes debugging data from kernel modules, as `strip --strip-debug` of a binutils for x86-64 would. It is three
 * quarters of Debian's modules, and a guest needs memory for the whole file while it loads one.
 */

/** Offsets in the header of a file, and in that of a section (elf(5), 64 bits). */
const fileHeader = { bytes: 64, sections: 0x28, sectionCount: 0x3c, namesSection: 0x3e } as const
const sectionHeader = { bytes: 64, name: 0, type: 4, offset: 0x18, size: 0x20 } as const
const SHT_NOBITS = 8
const alignment = 16

/** Returns a module whose debugging sections are empty. They keep their numbers, to which symbols refer. */
export function stripModule(module: Buffer): Buffer {
  const start = Number(module.readBigUInt64LE(fileHeader.sections))
  const count = module.readUInt16LE(fileHeader.sectionCount)
  const sections = Array.from({ length: count }, (_, index) => {
    const at = start + index * sectionHeader.bytes
    return Buffer.from(module.subarray(at, at + sectionHeader.bytes))
  })
  const contentOf = (section: Buffer): Buffer => {
    const offset = Number(section.readBigUInt64LE(sectionHeader.offset))
    return module.subarray(offset, offset + Number(section.readBigUInt64LE(sectionHeader.size)))
  }
  const names = contentOf(sections[module.readUInt16LE(fileHeader.namesSection)] as Buffer).toString('latin1')
  const header = Buffer.from(module.subarray(0, fileHeader.bytes))
  const parts: Buffer[] = [header]
  let length = header.length
  for (const section of sections.slice(1)) {
    const name = section.readUInt32LE(sectionHeader.name)
    const isDebug = ['.debug_', '.rela.debug_'].some((prefix) => names.startsWith(prefix, name))
    if (isDebug) section.writeBigUInt64LE(0n, sectionHeader.size)
    const content =
      section.readUInt32LE(sectionHeader.type) === SHT_NOBITS ? Buffer.alloc(0) : contentOf(section)
    section.writeBigUInt64LE(BigInt(length), sectionHeader.offset)
    const padded = Buffer.concat([content], Math.ceil(content.length / alignment) * alignment)
    parts.push(padded)
    length += padded.length
  }
  header.writeBigUInt64LE(BigInt(length), fileHeader.sections)
  return Buffer.concat([...parts, ...sections])
}
