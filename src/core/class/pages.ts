/** How the pages of a class are served. Classes with equal settings share one server. */
export interface PageSettings {
  /** A name or an IP address. Port 0: any free one. */
  readonly listen: { readonly host: string; readonly port: number }
  /** The paths of two files in PEM, or the name in a self-signed certificate. */
  readonly certificate: { readonly cert: string; readonly key: string } | { readonly selfSigned: string }
}

/** Returns a text that identifies the server of these settings. */
export function serverKeyOf({ listen, certificate }: PageSettings): string {
  const source = 'selfSigned' in certificate ? [certificate.selfSigned] : [certificate.cert, certificate.key]
  return JSON.stringify([listen.host, listen.port, ...source])
}

export function withPort(settings: PageSettings, port: number): PageSettings {
  return { ...settings, listen: { ...settings.listen, port } }
}
