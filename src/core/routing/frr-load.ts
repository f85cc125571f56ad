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

const listBackends = "vtysh -d mgmtd -c 'show mgmt backend-adapter all' 2>/dev/null"
const sessionLog = '/run/frr/session.log'

/**
 * mgmtd of FRR 10 applies a file as one transaction. One invalid value discards all addresses, static routes, filters and
 * RIP, although vtysh succeeds. In a session, each line is a transaction of its own. mgmtd 10.3 can also crash in a
 * failed transaction, so each attempt first starts it again if necessary.
 */
function repeatByLine(startMgmtd: string): string {
  return [
    `if [ -x /usr/lib/frr/mgmtd ] && grep -q -e 'Configuration failed' -e 'connection to mgmtd' ${loadLog}; then`,
    '  for attempt in 1 2 3; do',
    `    ${listBackends} >/dev/null || ${startMgmtd} || :`,
    `    for poll in $(seq 50); do ${listBackends} | grep -q zebra && break; sleep 0.1; done`,
    // A session would take `?` and control characters for keys of its line editor.
    `    { echo configure; tr -c ' ->@-~\\n' ' ' <${frrPath} | sed -E 's/^(exit| *end) *$/${endBlock}/'; echo; } |`,
    `      TERM=dumb VTYSH_HISTFILE=/dev/null vtysh -d mgmtd >${sessionLog} 2>&1 || :`,
    `    ${listBackends} >/dev/null && break`,
    `    [ $attempt != 3 ] || echo "FRR's mgmtd crashed on ${frrPath}, so addresses and static routes can be missing"`,
    '  done',
    `  awk '${refusedInSession}' ${frrPath} ${sessionLog}`,
    'fi'
  ].join('\n')
}

/** Returns the commands, which print a warning for each refused line. `isOwn`: the user wrote the file. */
export function loadFrrConf(isOwn: boolean, startMgmtd: string): string[] {
  return [
    'load=-b',
    ...(isOwn ? [keepBlocks] : []),
    `{ vtysh $load ${inOneProcess} 2>&1 || echo "failed with status $?"; } | tee ${loadLog} | awk '${refusedLines}'`,
    ...(isOwn ? [repeatByLine(startMgmtd)] : [])
  ]
}
