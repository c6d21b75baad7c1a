// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.service;

import io.varve.engine.VarveException;
import io.varve.engine.internal.Parts;
import io.varve.engine.internal.pool.Call;
import io.varve.engine.internal.pool.Problems;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.internal.vm.Runner;
import io.varve.engine.internal.vm.VmBook;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/// Makes views of VMs. One that cannot be reached has a view all the same.
final class VmViews {
  private final Parts parts;
  private final VmDisks disks;
  private final VmSnapshots snapshots;

  VmViews(Parts parts, VmDisks disks, VmSnapshots snapshots) {
    this.parts = parts;
    this.disks = disks;
    this.snapshots = snapshots;
  }

  VmView view(VmBook.Entry known) throws IOException {
    String name = known.name();
    VmView view;
    try (Runner runner = parts.runners().connect(name)) {
      VmInventory inventory = VmInventory.of(parts, runner);
      // Connecting records the new address of a renamed VM.
      VmBook.Entry entry = parts.runners().book().require(name);
      if (entry.hasDefinition() && entry.address().equals(entry.guestAddress())) {
        inventory.record(parts, name);
      }
      view =
          new VmView(
              name,
              entry.address(),
              inventory.saved() == null
                  ? VmStatus.valueOf(inventory.state().name())
                  : VmStatus.SAVED,
              runner.vm().program(),
              inventory.local().stream().map(VmViews::view).toList(),
              snapshots.of(inventory.inPools()),
              Call.unfinished(name),
              Call.cure(name),
              inventory.excluded());
    } catch (IOException | RuntimeException e) {
      view =
          unreachable(
              parts.runners().book().find(name).orElse(known),
              Problems.of(e),
              e instanceof VmGoneException);
    }
    return view.status() == VmStatus.UNREACHABLE ? view : withGuest(view, known);
  }

  private static VmDiskView view(VmInventory.Local disk) {
    Resolver.Found found = disk.found();
    return new VmDiskView(
        disk.device().device(), disk.device().file(), found == null ? null : found.address());
  }

  private VmView withGuest(VmView view, VmBook.Entry entry) throws IOException {
    try {
      VmInventory.BesideServer guest = VmInventory.besideServer(parts, entry);
      VmView all =
          view.withExcluded(
              Stream.concat(view.excluded().stream(), guest.excluded().stream()).toList());
      return guest.saved() == null ? all : all.withStatus(VmStatus.SAVED);
    } catch (VmException e) {
      return view.withProblem("its other disks are unknown: " + e.getMessage());
    }
  }

  /// @param gone nothing listens at its address: it is off, unless a program has one of its disks
  private VmView unreachable(VmBook.Entry entry, VarveException problem, boolean gone)
      throws IOException {
    List<Resolver.Found> last = disks.lastSeen(entry);
    List<VmDiskView> views = new ArrayList<>();
    boolean off = gone && !last.isEmpty();
    for (Resolver.Found disk : last) {
      Path file = disk.site().file(Layers.active(parts.context(), disk.disk()));
      views.add(new VmDiskView("", file, disk.address()));
      off &= Files.exists(file) && !ImageUse.of(file).written();
    }
    if (off) {
      return new VmView(
          entry.name(),
          entry.address(),
          VmStatus.valueOf(ServedGuests.stateBehind(entry).name()),
          null,
          views,
          snapshots.of(last),
          Call.unfinished(entry.name()),
          Call.cure(entry.name()));
    }
    return new VmView(
        entry.name(),
        entry.address(),
        VmStatus.UNREACHABLE,
        null,
        views,
        snapshots.of(last),
        problem.reason(),
        problem.cure().isEmpty() ? null : problem.cure());
  }
}
