// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.serve;

import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Changes which disks a server exports. Thread-safe; throws [io.varve.engine.VarveException].
public interface ExportControl {
  /// @param disk the address of a disk or snapshot, which is also its export name
  /// @param socket where NBD clients connect
  /// @param vhostSocket where vhost-user clients connect; null unless the disk is exported by name
  /// @param refused processes that do not get the disk back, because it has changed since they were
  ///   disconnected; only [#attach] reports them
  record Export(
      String disk,
      Path socket,
      @Nullable Path vhostSocket,
      long size,
      boolean writable,
      int clients,
      List<Long> refused) {}

  List<Export> list();

  /// Exports a disk or snapshot, also after a restart, and gives an unchanged disk back to the
  /// clients that `detach --force` disconnected.
  Export attach(String disk) throws IOException;

  /// Removes an export.
  ///
  /// @param word as it was attached: a disk, a snapshot, a pool or a pattern
  /// @param force also revoke the attachments of its disks
  /// @return the other entries that still export the disk; its clients stay connected then
  List<String> detach(String word, boolean force) throws IOException;

  static NotFoundException noServer(@Nullable Throwable cause) {
    return new NotFoundException(
        ProblemCode.NO_SERVER,
        "no server is running",
        "Start it: varve serve. If it is running, use the same --home or VARVE_HOME as the server.",
        cause);
  }
}
