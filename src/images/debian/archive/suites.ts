/** The release of Debian from which this release of VIOLIN makes its guest system and its images. */
import { aptMirrors } from './apt-settings.ts'

export interface Suite {
  /** Addresses of copies of the archive, in the order in which they are tried. */
  readonly mirrors: readonly string[]
  readonly codename: string
  /** Fingerprints of the keys or subkeys that may sign the suite. */
  readonly signers: readonly string[]
}

/**
 * A stable release, which keeps its series of the kernel and gets its corrections. The User-Mode Linux 7.2 of Debian 14
 * cannot replace it: that has neither the tables of iptables nor the IP families of nftables, so routers could not
 * filter packets or translate addresses.
 */
export const debian: Suite = {
  // Releases move to the second one when their support ends.
  mirrors: ['http://deb.debian.org/debian', 'http://archive.debian.org/debian'],
  codename: 'trixie',
  signers: [
    // The signing subkey of "Debian Archive Automatic Signing Key (13/trixie)".
    'B8E5F13176D2A7A75220028078DBA3BC47EF2265',
    // "Debian Stable Release Key (13/trixie)".
    '41587F7DB8C774BCCF131416762F67A0B2C39DE4'
  ]
}

/** Returns the suite at the mirror that the user has named, or else with the mirrors of apt first. */
export function withChosenMirror(suite: Suite): Suite {
  const mirror = process.env['VIOLIN_DEBIAN_MIRROR']?.replace(/\/+$/, '')
  return { ...suite, mirrors: mirror ? [mirror] : [...new Set([...aptMirrors(), ...suite.mirrors])] }
}

/** Returns the suites of images: the release and its security updates, which many mirrors have beside it. */
export function imageSuites(): Suite[] {
  const release = withChosenMirror(debian)
  const security = {
    mirrors: [...new Set([...release.mirrors, ...debian.mirrors])].map((mirror) => `${mirror}-security`),
    codename: `${debian.codename}-security`,
    // The signing subkey of "Debian Security Archive Automatic Signing Key (13/trixie)".
    signers: ['89C87ACEA5DD6B8E6A7068808E9F831205B4BA95']
  }
  return [release, security]
}
