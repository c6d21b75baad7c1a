// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.restore;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.lifecycle.RestoreRow;
import io.varve.engine.internal.machine.VmConnector;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.PoolDirectory;
import java.io.IOException;
import java.util.List;

/// Refuses a restore whose VM, disks or overlays would get a name that is taken.
record FreeRestoreNames(VmConnector connector, Context context, RestoreOverlays overlays) {
  void require(RestoreRow row, boolean registers) throws IOException {
    PoolDirectory poolDir = overlays.poolDir();
    boolean registered = connector.catalog().find(row.vm()).isPresent();
    String cure =
        "Restore it under another name with --as NAME"
            + (registered
                ? ", or over the registered VM with --replace."
                : ", or into another pool.");
    if (registers && registered && !row.replaces()) {
      throw new AlreadyExistsException(
          ProblemCode.VM_EXISTS, "VM '" + row.vm() + "' already exists", cure);
    }
    for (String disk : row.replaces() ? List.<String>of() : row.disks()) {
      boolean taken =
          context.read(tx ->
              tx.disk(poolDir.row().id(), disk).isPresent()
                  || RestoreRow.ROWS.in(tx, poolDir.row().id()).list().stream()
                      .anyMatch(other -> other.disks().contains(disk)));
      if (taken) {
        throw new AlreadyExistsException(
            ProblemCode.DISK_EXISTS,
            "a disk '%s/%s' already exists".formatted(poolDir.row().name(), disk),
            cure);
      }
    }
    if (overlays.exist()) {
      throw new AlreadyExistsException(
          ProblemCode.FILE_EXISTS,
          overlays.folder() + " has a guest's writes from a restore that the pool does not list",
          "Move that directory away, or restore under another name with --as NAME.");
    }
  }
}
