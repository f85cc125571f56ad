/** Returns whether a file has a usual name of files with variables, such as `.env`, `.env.local`, `db.env` or `.envrc`. */
export function isEnvFile(name: string): boolean {
  return /^\.env(?:rc)?(?:$|[._~-])|\.env$/i.test(name)
}
