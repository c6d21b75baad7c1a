// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.drift.Drift;
import io.varve.engine.internal.access.drift.FormerFiles;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmIdentity;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Finds a registered VM in its hypervisor, and keeps its record up to date.
///
/// | record | the VM is |
/// |---|---|
/// | has an id that exists | the one with that id, whatever its name |
/// | has an id that is gone | the one with the recorded name, if it has a layer or the original image of the first recorded disk |
/// | has mirrors, and an id that is gone | the unregistered one whose first disk is that of the last pull |
/// | has no id | the one that has a recorded disk; if none has, the one with the recorded name |
final class VmLocator {
  private static final System.Logger LOGGER = System.getLogger("io.varve.engine");

  private final VmCatalog catalog;
  private final OwnFiles files;

  VmLocator(VmCatalog catalog, OwnFiles files) {
    this.catalog = catalog;
    this.files = files;
  }

  /// Connects to the guest of a VM for which [RegisteredVm#hasDefinition] is true.
  VmSession connect(RegisteredVm entry) throws IOException {
    VmSession session = find(entry);
    try {
      record(entry, session.vm().identity());
      return session;
    } catch (VmException e) {
      session.close();
      throw e;
    }
  }

  /// Like [#connect], but records nothing.
  VmSession find(RegisteredVm entry) throws IOException {
    String id = entry.id();
    if (id != null && entry.isMirrored()) {
      try {
        return connect(entry, VmConnector.addressBeside(entry.guestAddress(), id));
      } catch (VmGoneException e) {
        return connect(entry, successor(entry).orElseThrow(() -> e));
      }
    }
    if (id != null) {
      try {
        return connect(entry, VmConnector.addressBeside(entry.guestAddress(), id));
      } catch (VmGoneException _) {
        // It may have been defined again under the same name.
      }
    }
    Match named = match(entry, entry.guestAddress());
    if (named == Match.SAME_DISKS) {
      return connect(entry, entry.guestAddress());
    }
    String renamed = id == null ? search(entry) : null;
    if (renamed != null) {
      return connect(entry, renamed);
    }
    if (named == Match.REGISTERED || (named == Match.OTHER_DISKS && id != null)) {
      throw new VmGoneException(
              "VM '%s' no longer exists, and %s is another VM"
                  .formatted(entry.name(), entry.guestAddress()),
              null)
          .known(entry.name());
    }
    return connect(entry, entry.guestAddress());
  }

  /// A name is no evidence: the snapshots of a namesake would displace this VM's. Neither is a data
  /// disk, which may have moved to another VM. A path alone is not enough either, because a new
  /// installation reuses it: the file must be the same one, or, if that is unknown, the name too.
  private Optional<String> successor(RegisteredVm entry) throws IOException {
    MirrorRow first = new VmMembership(files.context()).firstMirror(entry).orElse(null);
    if (first == null) {
      return Optional.empty();
    }
    String source = Objects.requireNonNull(first.source());
    String created = first.created();
    if (created != null && !created.equals(MirrorRow.creationOf(source))) {
      return Optional.empty();
    }
    Set<@Nullable String> registered = new HashSet<>();
    catalog.all().forEach(each -> registered.add(each.id()));
    List<String> found = new ArrayList<>();
    for (VmIdentity each : VmLinks.identities(entry.guestAddress())) {
      String address = VmConnector.addressBeside(entry.guestAddress(), each.id());
      if (!registered.contains(each.id()) && startsFrom(entry, address, source)) {
        if (VmConnector.addressBeside(address, each.name()).equals(entry.guestAddress())) {
          return Optional.of(address);
        }
        found.add(address);
      }
    }
    return created != null && found.size() == 1 ? Optional.of(found.getFirst()) : Optional.empty();
  }

  private static boolean startsFrom(RegisteredVm entry, String address, String source)
      throws IOException {
    try (VmSession session = connect(entry, address)) {
      return session.vm().stored() != null
          && session.vm().backup().firstDisk().filter(source::equals).isPresent();
    } catch (VmGoneException _) {
      return false;
    }
  }

  private enum Match {
    GONE,
    /// It belongs to another record.
    REGISTERED,
    SAME_DISKS,
    OTHER_DISKS
  }

  private Match match(RegisteredVm entry, String address) throws IOException {
    try (VmSession session = connect(entry, address)) {
      VmIdentity identity = session.vm().identity();
      for (RegisteredVm other : catalog.all()) {
        if (identity != null
            && !other.name().equals(entry.name())
            && isAt(other, address, identity)) {
          return Match.REGISTERED;
        }
      }
      List<RecordedDisk> recorded = entry.recordedDisks();
      // A data disk may have moved to a new installation.
      boolean same =
          recorded.isEmpty()
              ? entry.id() == null
              : hasAny(entry, session.vm(), entry.id() == null ? recorded : recorded.subList(0, 1));
      return same ? Match.SAME_DISKS : Match.OTHER_DISKS;
    } catch (VmGoneException _) {
      return Match.GONE;
    }
  }

  /// True if a record has this identity in the hypervisor of this address.
  static boolean isAt(RegisteredVm entry, String address, VmIdentity identity) {
    return identity.id().equals(entry.id())
        && VmConnector.addressBeside(entry.guestAddress(), identity.id())
            .equals(VmConnector.addressBeside(address, identity.id()));
  }

  /// True if a domain has a layer or the original image of one of these disks. A path that the VM
  /// once had is no evidence, because a new installation reuses it. The name of a layer is unique,
  /// even if its file is gone.
  private boolean hasAny(RegisteredVm entry, RunningVm vm, List<RecordedDisk> disks)
      throws IOException {
    Set<@Nullable UUID> ids = new HashSet<>();
    disks.forEach(disk -> ids.add(disk.id() == null ? catalog.idOf(disk.address()) : disk.id()));
    for (VmDisk disk : vm.disks()) {
      LayerRow layer = disk.writable() ? files.layer(disk.file()) : null;
      if (layer != null
          && ids.contains(layer.disk())
          && isInPlace(entry, vm, disk, files.diskOfLayer(disk.file()))) {
        return true;
      }
    }
    for (Drift drift : entry.drifts(files.context()).ofFiles(vm.disks())) {
      boolean namesLayer =
          drift.kind() == Drift.Kind.OUTDATED
              && PoolDirectory.layerOf(drift.device().file()).isPresent();
      if (ids.contains(drift.disk().disk().id())
          && isInPlace(entry, vm, drift.device(), drift.disk())
          && (namesLayer
              || drift.kind() == Drift.Kind.OVERLAY
              || FormerFiles.isOriginal(
                  files.context(), drift.disk().disk(), drift.device().file()))) {
        return true;
      }
    }
    return vm.served().stream()
        .anyMatch(disk -> disks.stream().anyMatch(seen -> seen.address().equals(disk.name())));
  }

  /// True if a successor has the disk first, or as its former device. A new installation may have
  /// the old system disk attached to copy files from it.
  private boolean isInPlace(
      RegisteredVm entry, RunningVm vm, VmDisk device, @Nullable ResolvedDisk disk)
      throws IOException {
    return entry.id() == null
        || vm.disks().stream().filter(VmDisk::writable).limit(1).anyMatch(device::equals)
        || (disk != null && device.device().equals(entry.drifts(files.context()).lastDevice(disk)));
  }

  /// The address of the VM that has a recorded disk; null if none has.
  private @Nullable String search(RegisteredVm entry) throws IOException {
    List<String> found = new ArrayList<>();
    if (!entry.recordedDisks().isEmpty()) {
      for (String id :
          VmLinks.identities(entry.guestAddress()).stream().map(VmIdentity::id).toList()) {
        String address = VmConnector.addressBeside(entry.guestAddress(), id);
        if (match(entry, address) == Match.SAME_DISKS) {
          found.add(address);
        }
      }
    }
    if (found.size() > 1) {
      throw new VmException(
          "several domains use the disks of VM '%s': %s"
              .formatted(entry.name(), String.join(", ", found)),
          "Register the right one: varve vm remove %s, then varve vm add %s --libvirt DOMAIN."
              .formatted(entry.name(), entry.name()));
    }
    return found.isEmpty() ? null : found.getFirst();
  }

  private static VmSession connect(RegisteredVm entry, String address) throws VmException {
    return VmConnector.hypervisor(entry.name(), address);
  }

  void record(RegisteredVm entry, @Nullable VmIdentity identity) {
    if (identity == null) {
      return;
    }
    String address = VmConnector.addressBeside(entry.guestAddress(), identity.name());
    if (!identity.id().equals(entry.id()) || !address.equals(entry.guestAddress())) {
      try {
        catalog.identify(entry.name(), identity.id(), address);
      } catch (IOException e) {
        // A full file system must not block the deletes that free it. The next connection retries.
        LOGGER.log(
            System.Logger.Level.WARNING,
            "cannot record the identity of VM '%s': %s".formatted(entry.name(), e.getMessage()));
      }
    }
  }
}
