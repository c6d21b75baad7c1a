// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.run;

import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// Finds the VM of an event's subject. Thread-safe.
final class Subjects {
  /// A VM, or a disk without a VM.
  record Owner(String name, List<String> pools, boolean isVm) {}

  private final OperationContext context;
  private volatile @Nullable List<VmDirectory.Listing> known;

  Subjects(OperationContext context) {
    this.context = context;
  }

  void refresh() {
    known = null;
  }

  /// Empty for a pool, a repository or a service.
  Optional<Owner> of(EventSubject subject) {
    String name = subject.name();
    return switch (subject.kind()) {
      case VM, DOMAIN -> {
        Predicate<VmDirectory.Listing> named =
            each -> each.name().equals(name) && !each.disks().isEmpty();
        if (find(named).isEmpty()) {
          refresh();
        }
        yield Optional.of(find(named).orElseGet(() -> new Owner(name, List.of(), true)));
      }
      case DISK ->
          find(each -> each.disks().contains(name))
              .or(() -> Optional.of(new Owner(name, List.of(Addresses.pool(name)), false)));
      case OTHER -> Optional.empty();
    };
  }

  private Optional<Owner> find(Predicate<VmDirectory.Listing> wanted) {
    List<VmDirectory.Listing> all = known;
    if (all == null) {
      try {
        all = context.internals().vmDirectory().list();
      } catch (CancelledException e) {
        throw e;
      } catch (VarveException e) {
        context.warn("the run names disks instead of their VMs: " + e.reason());
        all = List.of();
      }
      known = all;
    }
    return all.stream()
        .filter(wanted)
        .findFirst()
        .map(vm ->
            new Owner(
                vm.name(), vm.disks().stream().map(Addresses::pool).distinct().toList(), true));
  }

  /// Null for a disk, and for a snapshot that is not one of the whole VM.
  @Nullable Consistency consistency(Owner owner, String snapshot) {
    try {
      return owner.isVm
          ? context.internals().rollbacks().inspect(owner.name).snapshots().stream()
              .filter(each -> each.name().equals(snapshot))
              .findFirst()
              .map(VmSnapshotView::reached)
              .orElse(null)
          : null;
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      context.run().note(EventSubject.vm(owner.name), "its consistency is unknown: " + e.reason());
      return null;
    }
  }
}
