// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/// A `ceph` program that keeps its sessions and its blocklist in a directory. As in Ceph, adding an
/// existing entry keeps its expiry. Any `add` ends all sessions.
final class FakeCeph {
  private static final String SCRIPT =
      """
      cd "${0%/*}" || exit 1
      [ ! -e denied ] || exit 13
      for output; do :; done
      case $3 in
        client) echo sessions >>calls; cat sessions ;;
        ls) cat blocklist ;;
        rm) echo "rm $4" >>calls; sed -i "\\|^$4 |d" blocklist ;;
        add)
          echo "add $4" >>calls
          echo [] >sessions
          [ -e forgetful ] || grep -q "^$4 " blocklist ||
            echo "$4 2100-01-01T00:00:00.000000+0000" >>blocklist
          ;;
      esac >"$output"
      """;

  private final Path folder;

  FakeCeph(Path folder) throws IOException {
    this.folder = Files.createDirectory(folder);
    install(folder.resolve("ceph"), SCRIPT);
    Files.createFile(folder.resolve("calls"));
    setSessions(Map.of());
    setBlocklist(Map.of());
  }

  static void install(Path program, String script) throws IOException {
    Files.writeString(program, "#!/bin/sh\n" + script);
    Files.setPosixFilePermissions(program, PosixFilePermissions.fromString("rwx------"));
  }

  Map<String, String> environment() {
    return Map.of("PATH", folder.toString());
  }

  /// @param hostnames by client
  void setSessions(Map<String, String> hostnames) throws IOException {
    Files.writeString(
        folder.resolve("sessions"),
        hostnames.entrySet().stream()
            .map(each ->
                "{\"inst\":\"%s\",\"client_metadata\":{\"hostname\":\"%s\"}}"
                    .formatted(each.getKey(), each.getValue()))
            .collect(Collectors.joining(",", "[", "]")));
  }

  /// @param years of expiry, by client
  void setBlocklist(Map<String, Integer> years) throws IOException {
    Files.write(
        folder.resolve("blocklist"),
        years.entrySet().stream()
            .map(each -> each.getKey() + " " + each.getValue() + "-01-01T00:00:00.000000+0000")
            .toList());
  }

  /// Every command fails from now on.
  void deny() throws IOException {
    Files.createFile(folder.resolve("denied"));
  }

  /// An `add` reports success and stores nothing from now on.
  void loseEntries() throws IOException {
    Files.createFile(folder.resolve("forgetful"));
  }

  /// The changes of the blocklist and the listings of sessions, in order.
  List<String> calls() throws IOException {
    return Files.readAllLines(folder.resolve("calls"));
  }
}
