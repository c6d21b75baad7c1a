// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.lifecycle.CloneRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.DiskChanges;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import java.io.IOException;
import java.util.SequencedMap;
import java.util.UUID;

/// Keeps an exact copy off the network of its running original, whose addresses it would take.
record CloneIsolation(Context context, VmConnector connector) {

  /// Applies to a fast clone that is still, or again, as it was cloned. Its owner may have given
  /// any other one an identity.
  void beforeStart(String vm) throws IOException {
    SequencedMap<ResolvedDisk, CloneRow> rows =
        new CloneOrigins(context, connector.catalog()).rows(vm);
    if (rows.isEmpty() || rows.firstEntry().getValue().identity() != null) {
      return;
    }
    ResolvedDisk first = rows.firstEntry().getKey();
    SnapshotRow start =
        context
            .read(tx ->
                CloneOrigins.version(tx, rows.firstEntry().getValue(), first.disk())
                    .flatMap(version -> tx.snapshotOfLayer(version.snapshot())))
            .orElse(null);
    if (start != null && DiskChanges.equalsSnapshot(context, first, start)) {
      RegisteredVm original =
          new CloneOrigins(context, connector.catalog()).owner(start.disk()).orElse(null);
      if (original != null) {
        apply(vm, original);
      }
    }
  }

  /// For a clone that was just created, which may be a full one.
  void afterCreation(String vm) throws IOException {
    VmCatalog catalog = connector.catalog();
    for (CloneRow row :
        new CloneOrigins(context, catalog).rows(vm).values().stream().limit(1).toList()) {
      UUID template = row.template();
      String name =
          template == null || row.identity() != null || !row.versions().isEmpty()
              ? null
              : catalog.name(template).orElse(null);
      if (name != null) {
        apply(vm, catalog.require(name));
      }
    }
  }

  private void apply(String vm, RegisteredVm original) throws IOException {
    String domain = original.id();
    String command =
        domain == null
            ? null
            : VmConnector.factory(connector.catalog().require(vm).guestAddress())
                .disconnectFrom(domain);
    if (command != null) {
      context
          .config()
          .progress()
          .warning(
              "the links of VM '%s' are down, because it is an exact copy of '%s', which is running on that network. To connect it: %s"
                  .formatted(vm, original.name(), command));
    }
  }
}
