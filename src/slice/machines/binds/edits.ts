/**
 * The shell functions that bring the user's edits into a bound folder before the programs of its machine start. They follow the
 * rule of core/files/edit-conflicts.ts. The next pass of the mirror reports the edits that they leave out.
 */
import { journalSuffixes } from '#core/files/edit-conflicts.ts'
import { firstVersionsPath } from '#core/files/kept-binds.ts'
import { ownPrefix } from '#core/files/lab-paths.ts'
import { contentsMount } from '../stored-files.ts'

/** Folder for the lists of one bind. `wanted` has a line `VERSION MODE PATH` for each entry of the lab's folder. */
export const lists = '/run/violin/binds'

const firstVersions = `.${firstVersionsPath}`
const temporary = `${ownPrefix}new`

/**
 * Reads the mark, the base and `wanted`. Prints `OLD NEW MODE PATH/` for each edit, and with the mode `-` for the files that belong to
 * it. The slash protects spaces at the end of a name.
 */
const findEdits = String.raw`function is_exempt(path) {
  for (; path ~ /^\//; sub(/\/[^\/]*$/, "", path)) if (path in exempt) return 1
  return 0
}
function old_of(path) { return path in old ? old[path] : "none" }
function new_of(path) { return path in wanted ? wanted[path] : "none" }
function is_lost_journal(path) {
  return sub(/(${journalSuffixes.join('|')})$/, "", path) && (path in wanted) && wanted[path] == old_of(path)
}
function edit(path, mode,  at, other) {
  if (is_exempt(path)) return
  print old_of(path), new_of(path), mode, path "/"
  sub(/(${journalSuffixes.join('|')})$/, "", path)
  for (at in suffixes) {
    other = path suffixes[at]
    print old_of(other), new_of(other), "-", other "/"
  }
}
FILENAME == ARGV[1] { exempt[$0] = 1 }
FILENAME == ARGV[2] { old[substr($0, length($1) + 2)] = $1 }
FILENAME == ARGV[3] { name = substr($0, length($1 $2) + 3); wanted[name] = $1; modes[name] = $2 }
END {
  split(",${journalSuffixes.join()}", suffixes, ",")
  for (name in wanted) if (wanted[name] != old_of(name)) edit(name, modes[name])
  for (name in old) if (!(name in wanted) && old[name] !~ /^image/ && !is_lost_journal(name)) edit(name, 0)
}`

/** Reads the directories with a conflict, and prints the edits in all others. */
const withoutConflicts = String.raw`FILENAME == ARGV[1] { rejected[$0] = 1; next }
{ directory = substr($0, length($1 $2 $3) + 4); sub(/[^\/]*\/$/, "", directory) }
$3 != "-" && !(directory in rejected)`

/** Prints the last version of each path. */
const mergeVersions = `{ versions[substr($0, length($1) + 2)] = $1 }
END { for (name in versions) if (versions[name] != "none") print versions[name], name }`

/**
 * `apply_edits PATH MARK CONTENT_OF_MARK LAB_ID` runs in the folder, while PATH still has the small files of the record. It
 * stores the mark first, because these files are outdated at every later start.
 */
export const editFunctions: string = `read_version() {
  if [ -L "$file" ]; then version=other
  elif [ ! -e "$file" ]; then version=none
  elif [ -d "$file" ]; then version=folder
  elif [ ! -f "$file" ]; then version=other
  elif [ "$old" != "\${old#image}" ]; then version=image$(stat -c %Y "$file")
  else
    version=$(sha256sum <"$file") && version=\${version%% *}
    case $(stat -c %A "$file") in ???[xs]*) version=\${version}x ;; esac
  fi
}
print_conflicts() {
  while read -r old new mode name; do
    file=.\${name%/}
    [ $mode = - ] || continue
    read_version
    [ "$version" = "$old" ] || [ "$version" = "$new" ] || printf '%s/\\n' "\${name%/*/}"
  done
}
write_file() {
  content=${contentsMount}/\${new%x} model=\${file%/*}
  [ -e $content ] || content=$target/$file
  if [ -f "$file" ]; then
    model=$file bits=0$(stat -c %a "$file")
    [ $(((bits ^ 0$mode) & 0100)) = 0 ] || bits=$((0$mode & 0100 ? bits | 0100 | (bits & 044) >> 2 : bits & 0666))
    mode=$(printf %o $((bits & 0777)))
  fi
  rm -f ${temporary} && cp "$content" ${temporary} && chown $(stat -c %u:%g "$model") ${temporary} &&
    chmod $mode ${temporary} && sync ${temporary} && { [ ! -d "$file" ] || rmdir "$file"; } && mv -f ${temporary} "$file"
}
make_edits() {
  while read -r old new mode name; do
    file=.\${name%/}
    case $new in
    none) if [ -d "$file" ]; then rmdir "$file"; else rm -f "$file"; fi ;;
    folder) [ -d "$file" ] || { rm -f "$file" && mkdir "$file" && chown $(stat -c %u:%g "\${file%/*}") "$file"; } ;;
    *) write_file ;;
    esac && printf '%s %s\\n' $new "\${name%/}"
  done
}
apply_edits() {
  target=$1 base=${ownPrefix}$4
  [ -f "$base" ] || base=${firstVersions}
  rm -f ".\${2%-*}"-* && touch ".$2" && sync . || return
  awk '${findEdits}' "$3" "./$base" ${lists}/wanted >${lists}/edits && [ -s ${lists}/edits ] || return
  print_conflicts <${lists}/edits >${lists}/conflicts || return
  awk '${withoutConflicts}' ${lists}/conflicts ${lists}/edits | sort -k 4 >${lists}/accepted
  # A folder is removed after its files, and created before them.
  { awk '$2 == "none"' ${lists}/accepted | tac; awk '$2 != "none"' ${lists}/accepted; } | make_edits >${lists}/made
  rm -f ${temporary}
  awk '${mergeVersions}' "./$base" ${lists}/made >${temporary} &&
    touch -r "$base" ${temporary} && sync ${temporary} && mv -f ${temporary} "$base"
}`
