# SPDX-License-Identifier: Apache-2.0
# Sourced by the scripts beside it: finds the checkout, JDK 25 and a folder to work in.
root=$(dirname "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")")
tool=$(basename "$0")
say() { printf '%s: %s\n' "$tool" "$*" >&2; }
. "$root/varve-dist/src/main/launcher/jdk25.sh"
. "$root/dev/maven.sh"
find_jdk25 || exit 1
# The tests find their tools only on the PATH.
export PATH=$PATH:/usr/sbin:/sbin:/opt/varve-test-tools/bin
# Some of their file names are not ASCII, and a new system has no locale.
unset LC_ALL LC_CTYPE
export LANG=C.UTF-8
# Selects the cases of Effort.sample, and the order of the classes under a deadline.
variation=-Dvarve.variation=$(<"$root/dev/test-variation")

# Each checkout has a folder of its own outside the checkout: what lies there is never packaged.
work=${TMPDIR:-/tmp}/varve-quick-$(printf '%s' "$root" | sha256sum | cut -c 1-12)
mkdir -p "$work"

# class_path POM FILE: writes the jars that POM names, and those they need, to FILE.
class_path() {
  local log=$2.log
  need_maven
  if ! maven -q -f "$1" dependency:build-classpath -Dmdep.outputFile="$2.new" >"$log" 2>&1; then
    say "cannot resolve the class path:"
    cat "$log" >&2
    exit 1
  fi
  mv "$2.new" "$2"
}

# dependency GROUP ARTIFACT VERSION: prints an element for jars_of.
dependency() {
  printf '<dependency><groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version></dependency>\n' "$@"
}

# jars_of NAME: the jars of what standard input names as <dependency> elements, as the parent pom
# pins them, go to $work/NAME.classpath.
jars_of() (
  # Several checks may need the same jars at once.
  exec 7>"$work/$1.lock"
  flock 7
  {
    cat <<POM
<project>
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.varve</groupId>
    <artifactId>varve-parent</artifactId>
    <version>$(sed -n 's|^  <version>\(.*\)</version>|\1|p' "$root/pom.xml" | head -n 1)</version>
    <relativePath>$(realpath --relative-to="$work" "$root/pom.xml")</relativePath>
  </parent>
  <artifactId>varve-quick-$1</artifactId>
  <packaging>pom</packaging>
  <dependencies>
POM
    cat
    printf '  </dependencies>\n</project>\n'
  } >"$work/$1.xml"
  class_path "$work/$1.xml" "$work/$1.classpath"
)

# java_files --all|--changed PATTERN...: lists the Java sources whose paths match. A file is changed if
# it differs from the origin's default branch or, without one, from the first commit in the reflog.
# Without either, all files are.
java_files() (
  cd "$root"
  base=
  if [ "$1" = --changed ] && [ -e .git ]; then
    base=$(git merge-base HEAD origin/HEAD 2>/dev/null) || base=$(git reflog --format=%H | tail -n 1) || exit
  fi
  if [ -n "$base" ]; then
    files=$({ git diff -z --name-only --diff-filter=d "$base" -- && git ls-files -z --others --exclude-standard; } |
      tr '\0' '\n') || exit
  else
    files=$(find varve-*/src bench examples/java -name '*.java') || exit
  fi
  while read -r file; do
    [[ $file == */src/*.java ]] || continue
    for pattern in "${@:2}"; do
      if [[ $file == $pattern ]]; then echo "$file" && break; fi
    done
  done <<<"$files"
)

# The classes and libraries of all modules and their tests, as "./varve test" last compiled them.
test_class_path() {
  {
    printf '%s\n' "$root"/varve-*/target/{test-classes,classes}
    awk 1 "$root"/varve-*/target/test.classpath | tr : '\n'
  } | awk 'NF && !seen[$0]++' | paste -s -d :
}
