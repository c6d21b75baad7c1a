// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.SnapshotDefinition;
import io.varve.engine.vm.SnapshotDefinition.Trust;
import io.varve.engine.vm.VariablesFile;
import io.varve.engine.vm.VmCopy;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Defines a clone from the definition in its snapshot, or else from that of its original.
///
/// @param uri of the libvirt daemon
/// @param original null if it is gone
record DomainClone(
    String uri, LibvirtConnection connection, @Nullable Domain original, VmCopy copy) {
  List<VmCloneChange> run(boolean dryRun) throws VmException, LibvirtException {
    Definition present = original == null ? null : new StoredDefinition(original).read();
    SnapshotDefinition snapshot = copy.snapshot();
    List<VmCloneChange> changes = new ArrayList<>();
    Definition clone;
    Definition devices;
    if (snapshot == null) {
      clone = Objects.requireNonNull(present);
      devices = Objects.requireNonNull(original).ofGuest();
    } else {
      clone = fromSnapshot(snapshot, present, changes);
      devices = Definition.parse(clone.xml());
    }
    changes.addAll(DomainCopy.apply(clone, devices, copy));
    String network = copy.network();
    if (network != null) {
      DomainInterfaces.select(clone, network, connection);
    }
    if (copy.disconnected()) {
      DomainInterfaces.of(clone).forEach(card -> DomainInterfaces.setLink(card, false));
    }
    if (!dryRun) {
      connection.define(clone.xml());
    }
    return changes;
  }

  private Definition fromSnapshot(
      SnapshotDefinition snapshot, @Nullable Definition present, List<VmCloneChange> changes)
      throws VmException, LibvirtException {
    if (present != null && original != null) {
      BootDefinition.nameVariables(present, original);
    }
    SnapshotDomain then = new SnapshotDomain(snapshot, present, connection);
    PresentParts known = new PresentParts(present);
    boolean trusted = snapshot.trust().skipsAllowList();
    DomainBuilder builder = new DomainBuilder(then.toVm(trusted, List.of(), false), known);
    // The clone's paths are derived from this name, and it gets its own identity afterwards.
    builder.identify(
        Objects.requireNonNullElse(present, then.definition()).name(),
        UUID.randomUUID().toString());
    if (present != null) {
      builder.takeAddresses(present);
      builder.keepPresent(present);
    }
    builder.restorePasswords(present, new DomainAddress(uri, copy.name()));
    if (!trusted && !known.hasFirmwareOf(then.definition().root())) {
      chooseFirmware(builder);
    }
    if (snapshot.trust() == Trust.RESTRICTED) {
      known.requireNoMoreAccess(builder.definition(), "Or clone the VM's current state.");
    }
    builder.recordWithheld(false);
    changes.addAll(then.omitted());
    // A clone has no decision to wait for.
    builder
        .changes()
        .forEach(each -> changes.add(new VmCloneChange(each.kind(), each.item(), each.detail())));
    return builder.definition();
  }

  /// The clone's UEFI variables have been copied, so the firmware must have their format.
  private void chooseFirmware(DomainBuilder builder) throws VmException, LibvirtException {
    long version = connection.libraryVersion();
    Optional<Path> variables = copy.files().stream().map(VmFile::file).findFirst();
    try {
      boolean qcow2 = variables.isPresent() && VariablesFile.isQcow2(variables.get());
      builder.firmware(
          FirmwareDescriptor.usableBy(version).stream()
              .filter(each -> variables.isEmpty() || each.format().equals("qcow2") == qcow2)
              .toList(),
          variables.orElse(StateFolders.of(uri, connection).variables(copy.name())),
          version >= LibvirtVersion.QCOW2_VARIABLES);
    } catch (IOException e) {
      throw new VmException(
          "cannot choose the firmware of '%s': %s".formatted(copy.name(), e.getMessage()),
          "Run Varve as root, or as the user of a session daemon.",
          e);
    }
  }
}
