// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.lifecycle.StoredValues;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.vm.mirror.OriginalSpace;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.recovery.PlannedRestores;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmNetwork;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Checks that this host can store and run a restored VM, before anything is copied. Changes
/// nothing.
///
/// @param resumed the restore has begun, and its guest may depend on it, so a missing network is
///   only a warning, and the space is not checked
record HostCheck(
    Context context,
    Restores.Spec spec,
    ReplicaReader reader,
    ReplicaInventory inventory,
    List<Restores.Disk> disks,
    Map<Long, OriginalSpace> images,
    boolean resumed) {
  /// For a restore that defines the domain.
  ///
  /// @param vm from [StoredMachine#newVm]
  /// @return how the domain will differ from the stored definition
  List<VmCloneChange> defining(String address, StoredMachine machine, NewVm vm) throws IOException {
    VmFactory factory = VmConnector.factory(address);
    List<VmCloneChange> changes = factory.preview(vm);
    machine.requireFilesUsed(spec, changes);
    requireKnownNetworks(changes);
    requireProtections(changes);
    networks(factory.networkFaults(vm), true);
    requireSpace();
    return changes;
  }

  /// For a restore that defines no domain.
  ///
  /// @param address of the domain that exists; null if only disks are restored
  /// @return no changes
  List<VmCloneChange> keeping(@Nullable String address) throws IOException {
    if (!resumed && !spec.networks().isEmpty() && !spec.sharedNetworks()) {
      throw new RefusedException(
          ProblemCode.INVALID_REQUEST,
          "VM '%s' keeps its definition, so --network would have no effect".formatted(spec.name()),
          "Omit --network, and change its networks with virsh edit.");
    }
    if (address != null) {
      networks(VmConnector.factory(address).networkFaults(null), false);
    }
    requireSpace();
    return List.of();
  }

  private void requireSpace() throws IOException {
    if (!resumed) {
      new SpaceCheck(context, reader, inventory, spec).require(disks, images);
    }
  }

  private boolean starts() {
    return spec.mode() == Restores.Mode.START || spec.mode() == Restores.Mode.LIVE;
  }

  private void requireProtections(List<VmCloneChange> changes) {
    List<VmCloneChange> missing =
        changes.stream().filter(VmCloneChange::withholdsProtection).toList();
    if (starts() && !missing.isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' would start without a protection: %s"
              .formatted(
                  spec.name(),
                  missing.stream().map(VmCloneChange::item).collect(Collectors.joining("; "))),
          "Omit %s, and decide after the restore.%s"
              .formatted(
                  spec.mode() == Restores.Mode.LIVE ? "--live" : "--start",
                  spec.trusted() ? "" : " If you trust the source, add --trust-definition."));
    }
  }

  /// After a typing error, a copy could start on the network of its original.
  private void requireKnownNetworks(List<VmCloneChange> changes) {
    for (String name : spec.sharedNetworks() ? Set.<String>of() : spec.networks().keySet()) {
      if (Stream.of(VmNetwork.Kind.values())
          .map(kind -> new VmNetwork(kind, name).label())
          .noneMatch(label -> changes.stream().anyMatch(each -> each.item().equals(label)))) {
        throw new RefusedException(
            ProblemCode.INVALID_REQUEST,
            "VM '%s' has no interface on a network or bridge '%s'".formatted(spec.vm(), name),
            "Correct the name before the = of --network.");
      }
    }
  }

  /// @param defining `--network` applies
  private void networks(List<VmNetwork.Fault> all, boolean defining) {
    PlannedRestores planned = spec.planned();
    List<VmNetwork.Fault> faults =
        all.stream()
            .filter(each -> planned == null || !planned.hasNetwork(each.network().name()))
            .toList();
    if (starts() && !resumed && !faults.isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' would not start: %s"
              .formatted(
                  spec.name(),
                  faults.stream().map(VmNetwork.Fault::problem).collect(Collectors.joining("; "))),
          "Omit %s%s, or correct the host. %s"
              .formatted(
                  spec.mode() == Restores.Mode.LIVE ? "--live" : "--start",
                  defining ? ", use another network (" + options(faults).strip() + ")" : "",
                  faults.getFirst().cure()));
    }
    for (VmNetwork.Fault fault : faults) {
      context
          .config()
          .progress()
          .warning(
              "VM '%s' will not start: %s. %s"
                  .formatted(spec.name(), fault.problem(), fault.cure()));
    }
  }

  private String options(List<VmNetwork.Fault> faults) {
    return faults.stream()
        .map(fault -> formerName(fault.network().name()))
        .map(name -> " --network " + ShellWord.of(StoredValues.printable(name) + "=NEW"))
        .collect(Collectors.joining());
  }

  private String formerName(String network) {
    return spec.networks().entrySet().stream()
        .filter(each -> each.getValue().equals(network))
        .map(Map.Entry::getKey)
        .findFirst()
        .orElse(network);
  }
}
