// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.protection.replication.source.SourceGroup;
import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.internal.store.lifecycle.GenerationRow;
import io.varve.engine.internal.store.lifecycle.SuccessionRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.VmView;
import java.io.IOException;
import java.util.Collection;
import java.util.UUID;

/// Agrees with a receiver on the [SourceGeneration] of a group of disks.
final class GenerationNegotiation {
  private GenerationNegotiation() {}

  /// Asks the receiver, and records the resulting generation for each disk.
  static SourceGeneration negotiate(
      Context context, SourceGroup group, Collection<DiskTransfer> transfers, boolean takeOver)
      throws IOException {
    VmView view = group.vm();
    UUID vm = view == null ? null : new VmCatalog(context).id(view.name()).orElse(null);
    String host = LocalHost.of(context.config().home()).name();
    long own =
        group.all().stream()
            .mapToLong(each -> GenerationRow.number(context, each.disk()))
            .max()
            .orElse(0);
    SourceGeneration asked = new SourceGeneration(vm, own, host, takeOver, null);
    long number = own;
    String successor = null;
    for (DiskTransfer transfer : transfers) {
      Sender.Standing answer = transfer.locate(asked);
      if (answer.superseded() && !takeOver) {
        successor = SuccessionRow.describe(answer.generation(), answer.host());
      }
      number = Math.max(number, answer.generation() + (answer.superseded() ? 1 : 0));
    }
    if (successor != null) {
      return new SourceGeneration(vm, own, host, false, successor);
    }
    for (ResolvedDisk each : group.disks()) {
      if (GenerationRow.number(context, each.disk()) < number) {
        GenerationRow.raise(
            context, each.disk(), number, GenerationRow.isCopy(context, each.disk()));
      }
    }
    return new SourceGeneration(vm, number, host, takeOver, null);
  }
}
