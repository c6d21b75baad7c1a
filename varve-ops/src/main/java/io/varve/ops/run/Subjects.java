// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.run;

import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Finds the VM of an event's subject. Thread-safe.
final class Subjects {
  private static final Pattern VM = Pattern.compile("(?:VM |vm:|domain )(.+)");
  private static final Pattern DISK = Pattern.compile("([^\\s:/@]+)/[^\\s:/@]+");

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
  Optional<Owner> of(String subject) {
    Matcher vm = VM.matcher(subject);
    if (vm.matches()) {
      String name = vm.group(1);
      Predicate<VmDirectory.Listing> named =
          each -> each.name().equals(name) && !each.disks().isEmpty();
      if (find(named).isEmpty()) {
        refresh();
      }
      return Optional.of(find(named).orElseGet(() -> new Owner(name, List.of(), true)));
    }
    Matcher disk = DISK.matcher(subject);
    return disk.matches()
        ? find(each -> each.disks().contains(subject))
            .or(() -> Optional.of(new Owner(subject, List.of(disk.group(1)), false)))
        : Optional.empty();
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
      context.run().note("VM " + owner.name, "its consistency is unknown: " + e.reason());
      return null;
    }
  }
}
