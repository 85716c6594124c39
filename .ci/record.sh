# The record of `.ci/run release`: which steps have passed on which code. `.ci/run` sources this.
# Each line has a step's key, its seconds and its name.
RECORD=.ci/passed

digest() { sha256sum | cut -c 1-32; }
node_version() { node -p 'process.version + process.arch'; }

# A step reads `all` files, or only the `code`, which is everything but Markdown.
scope_of() { if [[ $1 == 'long '* ]]; then echo code; else echo all; fi; }

# Runs a command on the files of a scope, including uncommitted and untracked ones.
with_files() {
  local paths=(.) file
  [ "$1" = all ] || paths+=(':!*.md')
  git ls-files -z --cached --others --exclude-standard -- "${paths[@]}" | LC_ALL=C sort -zu |
    while IFS= read -r -d '' file; do [ ! -f "$file" ] || printf './%s\0' "$file"; done |
    xargs -0 "${@:2}"
}

content_of() { { node_version && with_files "$1" sha256sum; } | digest; }
# Unlike the content, the times also show a change that was undone.
times_of() { { node_version && with_files "$1" stat -c '%n %y'; } | digest; }

# Notes the present code, to which the functions below refer.
declare -A contents times
note_code() {
  local scope
  for scope in all code; do
    times[$scope]=$(times_of $scope)
    contents[$scope]=$(content_of $scope)
  done
  committed=$(git rev-parse 'HEAD^{tree}')
}

is_unchanged() { [ "$(times_of "$(scope_of "$1")")" = "${times[$(scope_of "$1")]}" ]; }

key_of() {
  local key="$1 ${contents[$(scope_of "$1")]}"
  # The installation from git sees only committed files.
  [ "$1" != install ] || key+=" $committed"
  digest <<<"$key"
}

# Fails unless the step has passed.
seconds_of() { grep -s -m 1 "^$(key_of "$1") " $RECORD | cut -d ' ' -f 2; }

record() { if is_unchanged "$1"; then echo "$(key_of "$1") $2 $1" >>$RECORD; fi; }

# Every `npm ci` deletes this file, so a release never uses the SQLite of other runs.
INSTALLED=node_modules/.installed-for-release
dependencies() {
  { node_version && cat package.json package-lock.json node_modules/.package-lock.json; } | digest
}

install_for_release() {
  if [ -e $INSTALLED ] && [ "$(<$INSTALLED)" = "$(dependencies)" ]; then return; fi
  rm -f $INSTALLED
  npm ci --no-audit --no-fund
  if [ "$(times_of code)" = "${times[code]}" ]; then dependencies >$INSTALLED; fi
}
