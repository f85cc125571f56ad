/** Generates the commands that load frr.conf into FRR 8 or 10, without the lines that FRR refuses. Pure. */
import { frrPath } from './config-paths.ts'

/** The output of vtysh. */
const loadLog = '/run/frr/load.log'
/** A command without effect that ends a block, but not the configuration mode. */
const endBlock = 'service integrated-vtysh-config'

const surplus = 'is one too many; VIOLIN loads the rest, which FRR alone would refuse'
/**
 * If FRR refuses a `router …` line, the block's `exit` leaves the configuration mode. FRR 8 then refuses all further
 * lines (`[3]`), and FRR 10 stops reading. In that case, `endBlock` replaces `exit`. A surplus `exit` has the same effect,
 * and gets a warning of its own, because no line is refused then.
 */
const keepBlocks = [
  `if vtysh -C -f ${frrPath} 2>&1 | grep -q -e 'command\\[3\\]' -e ': early exit'; then`,
  `  sed 's/^exit *$/${endBlock}/' ${frrPath} >/run/frr/start.conf`,
  `  vtysh -C -f ${frrPath} 2>&1 | grep -m 1 '^line ' | sed -n '`,
  `    s|^\\(line [0-9]*\\).*command\\[3\\].*|${frrPath} \\1: an \`exit\` before this line ${surplus}|p`,
  `    s|^\\(line [0-9]*\\).*: early exit.*|${frrPath} \\1: this \`exit\` ${surplus}|p'`,
  "  load='-f /run/frr/start.conf'",
  'fi'
].join('\n')

/** FRR 10 would read the file once for each daemon, and mix their errors. FRR 8 lacks this option. */
const inOneProcess = '$(vtysh --help 2>&1 | grep -o -e --no-fork)'

/** Lines refused by FRR that are reported individually. */
const maxRefusedLines = 10
/**
 * awk program that converts vtysh's output to one line for each refused one. A daemon's reason precedes the line that
 * it refused. If vtysh fails without refusing a line, its last words are reported.
 */
const refusedLines = [
  '/^line [0-9]+: / {',
  `  if (++count > ${maxRefusedLines}) next`,
  '  if (!sub(/Failure to communicate.*, line: */, "")) reason = ""',
  '  sub(/\\[[0-9]+\\]/, "")',
  `  print "FRR refused ${frrPath} " $0 (reason == "" ? "" : " (" reason ")")`,
  '  next',
  '}',
  `/^failed with status / && !count { print "FRR did not load ${frrPath}: vtysh " $0 " (" reason ")" }`,
  'NF { reason = $0 }',
  `END { if (count > ${maxRefusedLines}) print "FRR refused " count - ${maxRefusedLines} " more lines" }`
].join('\n')

/** awk program that reads the configuration, and then a session of vtysh with one prompt for each of its lines. */
const refusedInSession = [
  'NR == FNR { text[NR] = $0; next }',
  '/^[^ ]*[(]config[^ ]*[)]# / { line++; failed = 0; next }',
  '/Configuration failed/ { failed = 1; next }',
  `failed && NF && ++count <= ${maxRefusedLines} {`,
  `  print "FRR refused ${frrPath} line " line ": " text[line] " (" $0 ")"`,
  '  failed = 0',
  '}'
].join('\n')

/**
 * mgmtd of FRR 10 applies a file as one transaction. One invalid value discards all addresses, static routes, filters and
 * RIP, although vtysh succeeds. In a session, each line is a transaction of its own.
 */
const repeatByLine = [
  `if [ -x /usr/lib/frr/mgmtd ] && grep -q 'Configuration failed' ${loadLog}; then`,
  // A session would take `?` and control characters for keys of its line editor.
  `  { echo configure; tr -c ' ->@-~\\n' ' ' <${frrPath} | sed -E 's/^(exit| *end) *$/${endBlock}/'; echo; } |`,
  `    TERM=dumb VTYSH_HISTFILE=/dev/null vtysh -d mgmtd 2>&1 | awk '${refusedInSession}' ${frrPath} -`,
  'fi'
].join('\n')

/** Returns the commands, which print a warning for each refused line. `isOwn`: the user wrote the file. */
export function loadFrrConf(isOwn: boolean): string[] {
  return [
    'load=-b',
    ...(isOwn ? [keepBlocks] : []),
    `{ vtysh $load ${inOneProcess} 2>&1 || echo "failed with status $?"; } | tee ${loadLog} | awk '${refusedLines}'`,
    ...(isOwn ? [repeatByLine] : [])
  ]
}
