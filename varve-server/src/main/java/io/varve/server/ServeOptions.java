// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Where a server has its sockets and its notes.
///
/// @param folder of the sockets; made where it is missing
/// @param home folder of the catalog, which keeps what is served
/// @param group of users whose programs may be NBD clients too, or null for none
/// @param log hears a line for people about what happens
/// @param words disks, pools and patterns that are served too, from the first client on
/// @param clock for time-outs and audit records
public record ServeOptions(
    Path folder,
    Path home,
    @Nullable String group,
    Consumer<String> log,
    List<String> words,
    InstantSource clock) {

  /// With the system's clock.
  public ServeOptions(
      Path folder, Path home, @Nullable String group, Consumer<String> log, List<String> words) {
    this(folder, home, group, log, words, InstantSource.system());
  }

  /// For what was served before.
  public ServeOptions(Path folder, Path home, @Nullable String group, Consumer<String> log) {
    this(folder, home, group, log, List.of());
  }
}
