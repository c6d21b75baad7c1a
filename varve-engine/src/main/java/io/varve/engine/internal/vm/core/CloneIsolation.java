// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.lifecycle.CloneRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Beneath;
import io.varve.engine.internal.store.tree.DiskChanges;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.SequencedMap;
import java.util.UUID;
import java.util.stream.Stream;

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
      CloneOrigins origins = new CloneOrigins(context, connector.catalog());
      List<RegisteredVm> originals = new ArrayList<>();
      for (UUID disk :
          context.read(tx -> Beneath.of(tx, first.disk())).stream()
              .map(SnapshotRow::disk)
              .distinct()
              .toList()) {
        RegisteredVm original = origins.owner(disk).orElse(null);
        if (original != null) {
          originals.add(original);
          // An exact copy has the identity of its own original too.
          if (origins.rows(original.name()).values().stream()
              .noneMatch(row -> row.identity() == null)) {
            break;
          }
        }
      }
      apply(vm, originals);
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
        apply(vm, List.of(catalog.require(name)));
      }
    }
  }

  private void apply(String vm, List<RegisteredVm> originals) throws IOException {
    List<String> domains =
        originals.stream().flatMap(each -> Stream.ofNullable(each.id())).toList();
    String command =
        domains.isEmpty()
            ? null
            : VmConnector.factory(connector.catalog().require(vm).guestAddress())
                .disconnectFrom(domains);
    if (command != null) {
      context
          .config()
          .progress()
          .warning(
              "the links of VM '%s' are down, so that this exact copy takes no address of '%s'. To connect it: %s"
                  .formatted(vm, originals.getLast().name(), command));
    }
  }
}
