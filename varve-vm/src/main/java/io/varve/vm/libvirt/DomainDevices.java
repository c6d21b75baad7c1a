// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.DefinedVm;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.ManagedSave;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmDescription;
import io.varve.engine.vm.VmDescription.Survey;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmIdentity;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtSnapshot;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/// Reads the disks of a domain from its live, stored and saved definitions.
record DomainDevices(Domain domain) {

  /// @param guest see [Domain#ofGuest]
  private record Reading(VmDescription description, Definition guest, boolean defersAutostart) {}

  VmDescription describe() throws LibvirtException {
    return read().description;
  }

  Survey survey() throws LibvirtException {
    Reading reading = read();
    VmDescription description = reading.description;
    boolean off = description.state() == VmState.OFF;
    List<LibvirtSnapshot> snapshots = domain.calls().snapshots();
    snapshots.forEach(LibvirtSnapshot::close);
    boolean autostart = domain.calls().autostart() || reading.defersAutostart;
    try {
      List<FirmwareStore> stores = domain.firmware(reading.guest.root());
      boolean stopped = off && description.managedSave() == null;
      boolean hasRun = !stopped || domain.calls().hasRun();
      return new Survey(
          description,
          new Survey.Firmware(stores, DefinedFiles.in(stores), hasRun),
          autostart,
          !snapshots.isEmpty(),
          stopped && domain.isSavedToFile(hasRun),
          stopped ? BootDefinition.matcher(domain, reading.guest, autostart) : _ -> false);
    } catch (LibvirtException | VmException _) {
      // A listing does not need these parts. A caller that does asks again, and gets the failure.
      return new Survey(description, null, autostart, !snapshots.isEmpty(), true, _ -> false);
    }
  }

  private Reading read() throws LibvirtException {
    VmState state = domain.state();
    Optional<Definition> stored = stored();
    Optional<Definition> saved =
        state == VmState.OFF ? new SavedDefinition(domain).read() : Optional.empty();
    Definition live = state == VmState.OFF && stored.isPresent() ? stored.get() : domain.now();
    Definition guest = saved.orElse(live);
    Map<String, List<Path>> chains = new HashMap<>();
    live.disks().forEach(disk -> chains.put(disk.device(), disk.chain()));
    Map<String, Integer> counted = new HashMap<>();
    chains.forEach((device, chain) -> counted.put(device, chain.size()));
    VmDescription description =
        new VmDescription(
            state,
            new VmIdentity(domain.calls().uuid(), domain.name()),
            stored.isPresent(),
            saved.map(this::managedSave).orElse(null),
            files(guest),
            served(guest),
            guest.nonFileDisks(),
            references(stored, saved),
            stored
                .map(it -> new VmDescription.StoredDevices(served(it), it.nonFileDisks()))
                .orElse(VmDescription.StoredDevices.NONE),
            counted,
            chains,
            stored.map(HostNetworks::of).orElse(List.of()),
            stored.isPresent() ? new WithheldDecision(domain).pending(stored.get()) : List.of(),
            noSnapshot(guest, stored.orElse(guest)));
    return new Reading(
        description,
        guest,
        stored.filter(it -> new WithheldRecord(it.root()).defersAutostart()).isPresent());
  }

  /// `virsh edit` changes only the stored definition, and its mark applies at once.
  private static Set<String> noSnapshot(Definition guest, Definition stored) {
    Map<String, DefinedDisk> disks = new HashMap<>();
    guest.disks().forEach(disk -> disks.put(disk.device(), disk));
    for (DefinedDisk next : stored.disks()) {
      disks.merge(next.device(), next, (now, _) -> now.file().equals(next.file()) ? next : now);
    }
    disks.values().removeIf(disk -> !disk.isMarkedNoSnapshot());
    return Set.copyOf(disks.keySet());
  }

  private Optional<Definition> stored() throws LibvirtException {
    return domain.calls().persistent()
        ? Optional.of(new StoredDefinition(domain).read())
        : Optional.empty();
  }

  /// For a persistent domain.
  DefinedVm defined(boolean hasManagedSave) throws LibvirtException {
    Definition stored = new StoredDefinition(domain).read();
    Optional<Definition> saved =
        hasManagedSave ? new SavedDefinition(domain).read() : Optional.empty();
    return new DefinedVm(
        new VmIdentity(domain.calls().uuid(), domain.name()),
        references(Optional.of(stored), saved),
        served(saved.orElse(stored)));
  }

  List<DiskReference> references() throws LibvirtException {
    return references(stored(), new SavedDefinition(domain).read());
  }

  private static List<DiskReference> references(
      Optional<Definition> stored, Optional<Definition> saved) {
    List<DiskReference> references = new ArrayList<>();
    stored.ifPresent(definition -> addReferences(definition, false, references));
    saved.ifPresent(definition -> addReferences(definition, true, references));
    return references;
  }

  private static void addReferences(
      Definition definition, boolean saved, List<DiskReference> references) {
    for (DefinedDisk disk : definition.disks()) {
      List<Path> backing = disk.chain().stream().skip(1).toList();
      String format =
          Xml.child(disk.element(), "driver")
              .map(driver -> driver.getAttribute("type"))
              .filter(type -> !type.isEmpty())
              .orElse("raw");
      boolean optional =
          Xml.child(disk.element(), "source")
              .filter(source -> source.getAttribute("startupPolicy").equals("optional"))
              .isPresent();
      file(disk)
          .ifPresent(
              file -> references.add(new DiskReference(file, saved, backing, format, optional)));
    }
  }

  static List<VmDisk> files(Definition definition) {
    return definition.disks().stream().flatMap(disk -> file(disk).stream()).toList();
  }

  private static Optional<VmDisk> file(DefinedDisk disk) {
    return disk.file().map(file -> new VmDisk(disk.device(), file, disk.writable()));
  }

  static List<ServedDisk> served(Definition definition) {
    return definition.disks().stream().flatMap(disk -> disk.served().stream()).toList();
  }

  ManagedSave managedSave(Definition saved) {
    DomainAddress address = new DomainAddress(domain.uri(), domain.name());
    String discard = address.virsh("managedsave-remove");
    // libvirt then reports a save to a file, which protects the disks that the hook cannot check.
    if (!served(saved).isEmpty()
        || files(saved).stream()
            .anyMatch(
                disk -> disk.writable() && !disk.file().resolveSibling("").endsWith("layers"))) {
      discard += " && " + address.virsh("start --paused") + " && " + address.virsh("destroy");
    }
    return new ManagedSave(address.virsh("start"), discard);
  }
}
