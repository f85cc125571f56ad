/** Gives the services of a built image their own ids, in a machine that has users. The image gives them the id of root. */
import { beforeServicePath, toolsFolder } from '#images/layout.ts'

const tools = `/${toolsFolder}`

/**
 * Gives each account that the build has added (images/debian/accounts.ts) the id that Debian reserves, or one of the
 * system's range. FRR requires its user in the group of its sockets.
 */
const renumber = String.raw`renumber='BEGIN { FS = OFS = ":"; id["tty"] = 5; id["www-data"] = 33 }
$2 == "*" && $3 == 0 && $1 != "root" {
  if (!($1 in id)) id[$1] = 900 + count++
  $3 = id[$1]
  if (NF > 4) { $4 = $3; $6 = "/nonexistent" } else if ($1 == "frrvty") $4 = "frr,root"
}
{ print >(FILENAME "+") }'
${tools}/awk "$renumber" /etc/passwd /etc/group && ${tools}/mv /etc/passwd+ /etc/passwd && ${tools}/mv /etc/group+ /etc/group`

/** Also gives the services their folders, so that their programs work without `systemctl`. */
export const serviceAccountsScript: string = `${renumber}
[ ! -e ${beforeServicePath} ] || (PATH=${tools}; . ${beforeServicePath})`
