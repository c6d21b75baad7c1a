// SPDX-License-Identifier: Apache-2.0
package io.varve.server.migration;

import io.varve.engine.Varve;
import io.varve.engine.shared.Guests;
import io.varve.engine.shared.Migrations;
import io.varve.engine.shared.Owners;
import io.varve.engine.view.Internals;
import io.varve.server.disk.DiskService;
import io.varve.server.runtime.ServerLog;
import java.nio.file.Path;
import java.util.Map;
import java.util.Objects;

/// What both sides of a migration work with.
///
/// @param socket where this server's NBD clients connect
/// @param environment the server's environment variables
record MigrationParts(
    Varve varve,
    DiskService disks,
    Peers peers,
    Path socket,
    Map<String, String> environment,
    ServerLog log) {

  Migrations migrations() {
    return Internals.of(varve).migrations();
  }

  Guests guests() {
    return Internals.of(varve).migratingGuests();
  }

  Owners owners() {
    return Internals.of(varve).owners();
  }

  Path socketFolder() {
    return Objects.requireNonNull(socket.getParent());
  }
}
