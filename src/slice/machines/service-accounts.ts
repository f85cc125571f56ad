/** Gives the services of a built image their own ids, in a machine that has users. The image gives them the id of root. */
import { beforeServicePath, toolsFolder } from '#images/layout.ts'

const tools = `/${toolsFolder}`

/**
 * Gives each account that the build has added (images/debian/accounts.ts) the id that Debian reserves, or one of the
 * system's range. FRR requires its user in the group of its sockets.
 */
const renumber = String.raw`renumber='BEGIN { FS = OFS = ":"; id["tty"] = 5; id["www-data"] = 33 }
$2 == "*" && $3 == 0 && $1 !~ "^(" unchanged ")$" {
  if (!($1 in id)) id[$1] = 900 + count++
  $3 = id[$1]
  if (NF > 4) { $4 = $3; $6 = "/nonexistent" } else if ($1 == "frrvty") $4 = "frr,root"
}
{ print >(FILENAME "+") }'`

/** Also gives the services their folders, so that their programs work without `systemctl`. `asRoot`: accounts that keep that id. */
export function serviceAccountsScript(asRoot: readonly string[] = []): string {
  return `${renumber}
${tools}/awk -v unchanged='${['root', ...asRoot].join('|')}' "$renumber" /etc/passwd /etc/group &&
  ${tools}/mv /etc/passwd+ /etc/passwd && ${tools}/mv /etc/group+ /etc/group
[ ! -e ${beforeServicePath} ] || (PATH=${tools}; . ${beforeServicePath})`
}
