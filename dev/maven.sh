# SPDX-License-Identifier: Apache-2.0
# Sourced after root, say and VARVE_JDK are defined: runs Maven in the checkout, on JDK 25.

need_maven() {
  command -v mvn >/dev/null 2>&1 && return 0
  say "mvn not found on the PATH. Building a checkout requires Maven 3.10 or later."
  exit 1
}

# Maven's own libraries use what JDK 25 warns about. A build is too short for the second JIT compiler.
maven() {
  (cd "$root" && JAVA_HOME=$VARVE_JDK \
    MAVEN_OPTS="--sun-misc-unsafe-memory-access=allow --enable-native-access=ALL-UNNAMED -XX:TieredStopAtLevel=1 ${MAVEN_OPTS:-}" \
    mvn -B -Dstyle.color=never "$@" </dev/null)
}
