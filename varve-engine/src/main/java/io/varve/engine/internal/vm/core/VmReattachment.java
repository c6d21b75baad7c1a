// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmProtection;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.mirror.MirrorRelease;
import io.varve.engine.internal.vm.mirror.OriginalSurvey;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmIdentity;
import io.varve.engine.vm.VmImages;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// Registers and defines a VM again whose disks are intact, from what its pools store. It changes
/// no disk, and each step is atomic.
public final class VmReattachment {
  private final Context context;
  private final VmConnector connector;
  private final VmDisks disks;
  private final OperationRunner operations;
  private final VmProtection protection;
  private final DefinitionRepair repair;

  public VmReattachment(VmsImpl vms, OperationRunner operations) {
    this.context = vms.context();
    this.connector = vms.connector();
    this.disks = vms.disks();
    this.operations = operations.includingMirrors();
    this.protection = vms.protection();
    this.repair = new DefinitionRepair(context, connector, disks, vms.snapshots());
  }

  /// The definition in the newest intact snapshot of all of a VM's disks.
  public Optional<String> definition(RegisteredVm vm) throws IOException {
    SavedVmState state = repair.newestState(disks.recordedDisks(vm)).orElse(null);
    return Optional.ofNullable(state == null ? null : state.bootDefinition());
  }

  /// False also if `vm add` has connected a VM without a domain, and so without its mirrors.
  public boolean isConnected(String name) throws IOException {
    return connector
        .catalog()
        .find(name)
        .filter(vm -> vm.isMirrored() || !vm.hasDefinition() || !hasMirrors(vm))
        .isPresent();
  }

  private boolean hasMirrors(RegisteredVm vm) {
    return disks.recordedDisks(vm).stream()
        .anyMatch(disk -> MirrorRow.of(context, disk.disk()).isPresent());
  }

  /// The record of a listed VM. If it is not connected, the one that [#connect] would store.
  ///
  /// @param hypervisor any address there
  /// @param fallback the definition to use if the pools have none
  /// @return one without an address if it is not known to be a libvirt domain
  public RegisteredVm entry(String name, String hypervisor, @Nullable String fallback)
      throws IOException {
    RegisteredVm listed = connector.catalog().requireListed(name);
    if (isConnected(name)) {
      return listed;
    }
    String definition =
        definition(listed).filter(text -> text.stripLeading().startsWith("<")).orElse(fallback);
    if (definition == null) {
      return listed;
    }
    VmFactory factory =
        VmConnector.factory(listed.address().isEmpty() ? hypervisor : listed.address());
    String domain = Objects.requireNonNullElse(factory.summarize(definition).name(), name);
    return new RegisteredVm(
        name,
        listed.address().isEmpty()
            ? VmConnector.addressBeside(hypervisor, domain)
            : listed.address(),
        factory.images().uuidOf(definition).orElse(null),
        connector.catalog().id(name).orElse(null),
        listed.disks(),
        new VmMembership(context)
            .mirrors(listed).values().stream()
                .findFirst()
                .map(mirror ->
                    Mirrors.Settings.initial(
                        mirror.poolDir().row().name(), MirrorRow.isDirect(context, mirror.disk())))
                .orElse(null));
  }

  /// @param vm from [#entry]
  /// @param exclude the devices that get no mirror
  public void connect(RegisteredVm vm, List<String> exclude) throws IOException {
    if (vm.address().isEmpty() || vm.id() == null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "no snapshot of VM '%s' has a libvirt definition".formatted(vm.name()),
          VmCatalog.connectHint(vm.name()));
    }
    Optional<RegisteredVm> owner =
        connector
            .registered(vm.address(), new VmIdentity(vm.id(), vm.name()))
            .filter(other -> !other.name().equals(vm.name()));
    if (owner.isPresent()) {
      throw new RefusedException(
          ProblemCode.VM_EXISTS,
          "the domain of VM '%s' is registered as '%s'".formatted(vm.name(), owner.get().name()),
          "Remove the record that is obsolete with 'varve vm remove'.");
    }
    Mirrors.Settings mirrors = vm.mirrors();
    connector
        .catalog()
        .publisher()
        .connect(
            vm,
            mirrors == null
                ? null
                : mirrors.withExclusions(
                    exclude.stream().map(device -> new Mirrors.Exclusion(device, null)).toList()));
    protection.resume(vm.name());
  }

  /// True if [#define] would copy firmware state back to a domain that exists.
  public boolean lacksFirmware(RegisteredVm vm) throws IOException {
    return repair.lacksFirmware(vm);
  }

  /// True if a domain that exists names other files than the VM's disks.
  public boolean isMisdirected(RegisteredVm vm) throws IOException {
    return !vm.isMirrored() && !repair.corrections(vm).isEmpty();
  }

  /// See [io.varve.engine.recovery.LocalVms#define].
  ///
  /// @param vm from [#entry]
  public List<VmCloneChange> define(
      RegisteredVm vm,
      boolean trust,
      List<Path> confirmed,
      Map<String, String> networks,
      boolean dryRun)
      throws IOException {
    if (!dryRun) {
      disks.settle(vm.name());
    }
    List<ResolvedDisk> own = disks.recordedDisks(vm);
    Problems.Body<List<VmCloneChange>> define =
        () ->
            MirrorRelease.hasDomain(connector, vm)
                ? repair.restoreFirmware(vm, dryRun)
                : repair.define(
                    vm,
                    disks.recordedDisks(vm),
                    trust,
                    stored ->
                        (vm.isMirrored() ? onImages(vm, stored, confirmed) : stored)
                            .adapted(networks),
                    dryRun);
    return dryRun
        ? define.run()
        : operations.onDisks(
            own.stream().map(disk -> DiskAddress.parseDisk(disk.address())).toList(),
            _ -> define.run());
  }

  /// Gives a definition its images instead of their mirrors.
  private NewVm onImages(RegisteredVm vm, NewVm stored, List<Path> confirmed) throws IOException {
    Map<String, ResolvedDisk> mirrors = new VmMembership(context).mirrors(vm);
    Map<String, String> sources = new HashMap<>();
    for (VmImages.Image image :
        VmConnector.factory(vm.guestAddress())
            .images()
            .stored(stored.definition(), stored.trusted())) {
      ResolvedDisk mirror = mirrors.get(image.device());
      OriginalSurvey file = OriginalSurvey.of(image).orElse(null);
      if (mirror == null || (file == null && stored.trusted())) {
        continue;
      }
      if (file == null
          || !file.isImage()
          || !(file.isSourceOf(MirrorRow.of(context, mirror.disk()).orElse(null))
              || confirmed.containsAll(file.chain()))) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "VM '%s' no longer has the image that %s mirrors"
                .formatted(vm.name(), mirror.address()),
            "Restore its host: varve vm restore SOURCE --all --pool "
                + mirror.poolDir().row().name());
      }
      if (image.writable()) {
        file.requireAttachable(context, vm);
      }
      sources.put(image.device(), image.source());
    }
    return new NewVm(
            stored.definition(),
            Map.of(),
            stored.files(),
            stored.trusted(),
            false,
            stored.identity(),
            stored.excluded(),
            stored.formerFiles())
        .addingWithheld(stored.addsWithheld())
        .withSources(sources, stored.excluded());
  }
}
