// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.guard;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.drift.FormerFiles;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmIdentity;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;

/// Passes the [FormerFiles] of a VM to the libvirt hook, which can read neither a home nor a pool
/// that the definition does not name.
public record StartRecords(Context context, VmConnector connector) {
  /// Idempotent. A failure is a warning, and the next upkeep retries.
  public void publish(String name) throws IOException {
    RegisteredVm vm = connector.catalog().require(name);
    List<DiskRow> disks =
        vm.drifts(context).recorded().stream()
            .flatMap(id -> context.read(tx -> tx.disk(id)).stream())
            .toList();
    List<Instant> originals =
        disks.stream()
            .flatMap(disk -> FormerFiles.creationOfOriginal(context, disk).stream())
            .toList();
    List<Path> files =
        disks.stream().flatMap(disk -> FormerFiles.of(context, disk).stream()).distinct().toList();
    if (connector.catalog().unavailable(name) != null) {
      return;
    }
    if (files.isEmpty()) {
      connector.catalog().paths().setStartRecord(name, null);
      return;
    }
    try {
      VmIdentity identity = connector.view().of(vm).description().identity();
      connector
          .catalog()
          .paths()
          .setStartRecord(
              name,
              identity == null
                  ? null
                  : VmConnector.refuseStartOn(vm, identity, files, originals).orElse(null));
    } catch (VmException e) {
      context.warn("libvirt could start VM '%s' on a former image".formatted(name), e);
    }
  }
}
