// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.ApiException;
import io.varve.api.snapshot.RequestedKind;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.vm.AddVm;
import io.varve.api.vm.CloneOrigin;
import io.varve.api.vm.DefineVm;
import io.varve.api.vm.DefinedVm;
import io.varve.api.vm.DeleteVm;
import io.varve.api.vm.RemovedVm;
import io.varve.api.vm.RenameVm;
import io.varve.api.vm.RevertVm;
import io.varve.api.vm.RevertedVm;
import io.varve.api.vm.SnapshotVm;
import io.varve.api.vm.StopVm;
import io.varve.api.vm.TakenVmSnapshot;
import io.varve.api.vm.Vm;
import io.varve.api.vm.VmDefinition;
import io.varve.api.vm.VmDeletion;
import io.varve.api.vm.VmDetails;
import io.varve.api.vm.VmOperations;
import io.varve.api.vm.VmRequest;
import io.varve.api.vm.VmRevertPreview;
import io.varve.backup.ChunkCache;
import io.varve.engine.Varve;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotSpec.Quiescing;
import io.varve.engine.model.VmView;
import io.varve.engine.recovery.LocalVms;
import io.varve.engine.view.Hypervisors;
import io.varve.engine.view.Internals;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.view.VmTrash;
import io.varve.engine.vm.VmRollbacks;
import io.varve.ops.Enums;
import io.varve.ops.Fields;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.failover.ClusterVms;
import io.varve.ops.failover.VmMoves;
import io.varve.ops.failover.VmPublication;
import io.varve.ops.hook.HookCoverage;
import io.varve.ops.hook.SnapshotHooks;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.machine.VmResults;
import io.varve.ops.pool.BackupPoolGuard;
import io.varve.ops.recovery.VerificationHandlers;
import io.varve.ops.sharing.OwnerHosts;
import io.varve.ops.snapshot.Remarks;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Registers the handlers of [VmOperations], and has those that register, show and snapshot VMs.
public final class VmHandlers {
  private static final Duration SHUTDOWN_TIMEOUT = Duration.ofMinutes(3);

  private VmHandlers() {}

  /// Called for each libvirt VM whose own disks were deleted.
  public interface DeleteListener {
    /// @param domain its UUID
    void deleted(OperationContext context, String domain) throws IOException;
  }

  static VmDeletion delete(DeleteVm request, OperationContext context, DeleteListener listener)
      throws IOException {
    Optional<String> domain =
        context.internals().vmDirectory().guest(request.vm()).map(VmDirectory.Guest::uuid);
    Optional<UUID> id = context.internals().vmDirectory().id(request.vm());
    VmDeletion result = VmDeleting.of(request, context).run();
    if (id.isPresent()) {
      ChunkCache.delete(context.home(), id.get());
    }
    if (domain.isPresent() && result.mirrored() == null) {
      listener.deleted(context, domain.get());
    }
    VmCloneHandlers.deleteUnusedSnapshots(context);
    return result;
  }

  public static void register(Handlers handlers, DeleteListener listener) {
    VmCloneHandlers.register(handlers);
    handlers.add(VmOperations.ADD, VmHandlers::add);
    handlers.add(VmOperations.SHOW, (request, context) -> show(request, context, true));
    handlers.add(
        VmOperations.SHOW_WITHOUT_SPACE, (request, context) -> show(request, context, false));
    handlers.add(
        VmOperations.TIMELINE,
        (q, context) ->
            new Timeline(context, context.internals().rollbacks().inspect(q.vm()), null).result());
    handlers.add(VmOperations.RENAME, VmHandlers::rename);
    handlers.add(VmOperations.REMOVE, VmHandlers::remove);
    handlers.add(VmOperations.SNAPSHOT, VmHandlers::snapshot);
    handlers.add(
        VmOperations.SHOW_DEFINITION,
        (q, context) ->
            new VmDefinition(
                q.vm(),
                q.snapshot(),
                context.internals().rollbacks().definition(q.vm(), q.snapshot())));
    handlers.add(VmOperations.PREVIEW_ADOPTIONS, DomainAdoptions::preview);
    handlers.add(VmOperations.START, VmHandlers::start);
    handlers.add(VmOperations.STOP, VmHandlers::stop);
    handlers.add(VmOperations.RESUME, VmHandlers::resume);
    handlers.add(VmOperations.DEFINE, VmHandlers::define);
    handlers.add(VmOperations.REVERT, VmHandlers::revert);
    handlers.add(VmOperations.PREVIEW_REVERT, VmHandlers::previewRevert);
    handlers.add(SnapshotOperations.REVERT, SnapshotReverts::revert);
    handlers.add(SnapshotOperations.PREVIEW_REVERT, SnapshotReverts::preview);
    handlers.add(VmOperations.CLONE, VmCloning::create);
    handlers.add(VmOperations.CLONE_SNAPSHOT, VmCloning::create);
    handlers.add(VmOperations.FLATTEN, VmFlattenings::run);
    handlers.add(VmOperations.PREVIEW_FLATTEN, VmFlattenings::preview);
    handlers.add(VmOperations.DELETE, (q, context) -> delete(q, context, listener));
    handlers.add(VmOperations.PREVIEW_DELETE, (q, context) -> VmDeleting.of(q, context).preview());
    handlers.add(VmOperations.DELETE_SNAPSHOT, (q, context) -> context.storage(q.vm()).delete(q));
    handlers.add(
        VmOperations.PREVIEW_DELETE_SNAPSHOT,
        (q, context) -> context.storage(q.vm()).previewDelete(q));
  }

  /// Names the VM's pools in the audit record.
  static VmView audited(VmView vm, OperationContext context) {
    VmResults.pools(vm).forEach(context::concerns);
    return vm;
  }

  private static Vm add(AddVm request, OperationContext context) {
    String address = VmAddresses.parse(request.address());
    if (VmAddresses.isLibvirt(address)) {
      address =
          VmAddresses.LIBVIRT + new LibvirtDomains(context).qualify(VmAddresses.domain(address));
    }
    VmDirectory directory = context.internals().vmDirectory();
    List<VmDirectory.Suspended> suspended = directory.suspended();
    VmView vm = audited(context.varve().vms().add(request.name(), address), context);
    for (VmDirectory.Suspended each : suspended) {
      if (each.id() == null
          ? each.name().equals(vm.name())
          : directory.id(vm.name()).equals(Optional.of(each.id()))) {
        context.warn("this resumes its protection: " + String.join(", ", each.parts()));
      }
    }
    MigrationWarnings.warn(context, vm);
    VmPublication.publish(context, vm.name());
    return VmResults.of(vm, context.varve());
  }

  private static Vm rename(RenameVm request, OperationContext context) throws IOException {
    new HookCoverage(context).renameVm(request.vm(), request.name());
    return VmResults.of(
        audited(context.varve().vms().show(request.name()), context), context.varve());
  }

  private static RemovedVm remove(VmRequest request, OperationContext context) {
    List<String> suspended = context.internals().vmDirectory().protection(request.vm(), List.of());
    context.varve().vms().remove(request.vm());
    new HookCoverage(context).warnOfUnmatched();
    return new RemovedVm(request.vm(), suspended);
  }

  private static VmDetails show(VmRequest request, OperationContext context, boolean withSpace) {
    Varve varve = context.varve();
    VmView vm = varve.vms().show(request.vm());
    List<PoolView> pools = Internals.of(varve).poolsWithoutSpace();
    boolean external = !Collections.disjoint(VmResults.pools(vm), VmResults.externalPools(pools));
    List<Path> folders =
        pools.stream().filter(pool -> pool.kind() == PoolKind.VIRTUAL).map(PoolView::path).toList();
    boolean compute =
        pools.stream()
            .anyMatch(pool ->
                VmResults.pools(vm).contains(pool.name()) && VmResults.takesComputeSnapshots(pool));
    boolean mayPause = compute && vm.problem() == null && VmResults.isActive(vm);
    Map<String, CloneOrigin> origins = VmResults.origins(varve);
    return new VmDetails(
        VmResults.of(vm, varve, OwnerHosts.of(context)).withOrigin(origins.get(vm.name())),
        external,
        VmResults.resumableSnapshots(vm),
        outdatedDevices(vm, folders),
        VerificationHandlers.ofDisks(context, VmResults.disksInPools(vm)),
        mayPause ? varve.vms().standstillBytes(vm.name()) : 0,
        withSpace ? SnapshotSpace.of(vm, context) : List.of(),
        VmCloneHandlers.notes(vm, origins, context));
  }

  /// @param folders the directories of the virtual pools
  static List<String> outdatedDevices(VmView vm, List<Path> folders) {
    if (vm.problem() != null) {
      // The layers of a VM with an unfinished operation are not known yet.
      return List.of();
    }
    return vm.disks().stream()
        .filter(disk -> disk.disk() == null && folders.stream().anyMatch(disk.file()::startsWith))
        .map(VmDiskView::device)
        .toList();
  }

  private static TakenVmSnapshot snapshot(SnapshotVm request, OperationContext context)
      throws IOException {
    return snapshot(
        request, Set.copyOf(Objects.requireNonNullElse(request.exclude(), List.of())), context);
  }

  /// @param allExcept see [VmSnapshotSpec#allExcept]
  public static TakenVmSnapshot snapshot(
      SnapshotVm request, @Nullable Set<String> allExcept, OperationContext context)
      throws IOException {
    SnapshotRemark remark = Remarks.parse(context, request.expires(), request.description());
    SnapshotKindChoice kind =
        Enums.convert(
            Objects.requireNonNullElse(request.kind(), RequestedKind.AUTO),
            SnapshotKindChoice.class);
    VmSnapshotSpec spec =
        FreezeTimeouts.apply(
            new VmSnapshotSpec(
                Quiescing.AUTO, request.memory(), null, request.force(), kind, allExcept),
            request.quiesce(),
            request.freezeTimeout());
    return SnapshotHooks.around(
        context,
        List.of(request.vm()),
        request.name(),
        () -> context.storage(request.vm()).snapshot(request, spec, remark));
  }

  static VmRevertPreview previewRevert(RevertVm request, OperationContext context)
      throws IOException {
    return context.storage(request.vm()).previewRevert(request);
  }

  static RevertedVm revert(RevertVm request, OperationContext context) throws IOException {
    return context.storage(request.vm()).revert(request);
  }

  static Vm start(VmRequest request, OperationContext context) {
    context.internals().poolsOfVm(request.vm()).forEach(context::concerns);
    VmMoves.fetch(context, request.vm(), true);
    context.internals().hypervisors().start(request.vm());
    ClusterVms.recordPower(context, request.vm(), true);
    return VmResults.of(context.varve().vms().show(request.vm()), context.varve());
  }

  private static Vm stop(StopVm request, OperationContext context) {
    Duration timeout = Fields.duration("timeout", request.timeout());
    context.internals().poolsOfVm(request.vm()).forEach(context::concerns);
    if (ClusterVms.stopStranded(context, request.vm())) {
      return VmResults.of(
          context.varve().vms().show(request.vm()), context.varve(), OwnerHosts.of(context));
    }
    Hypervisors hypervisors = context.internals().hypervisors();
    if (request.force()) {
      hypervisors.powerOff(request.vm());
    } else {
      hypervisors.shutDown(request.vm(), timeout == null ? SHUTDOWN_TIMEOUT : timeout);
    }
    ClusterVms.recordPower(context, request.vm(), false);
    return VmResults.of(context.varve().vms().show(request.vm()), context.varve());
  }

  private static DefinedVm define(DefineVm request, OperationContext context) {
    List<VmCloneChange> changes = new ArrayList<>(recover(request, context));
    context.internals().poolsOfVm(request.vm()).forEach(context::concerns);
    if (changes.isEmpty() || context.internals().vmDirectory().guest(request.vm()).isPresent()) {
      changes.addAll(definitionChanges(request, context));
    }
    return new DefinedVm(request.vm(), VmResults.changes(changes));
  }

  /// Undeletes and registers the deleted VM of that name, if there is no other one.
  private static List<VmCloneChange> recover(DefineVm request, OperationContext context) {
    VmTrash trash = context.internals().vmTrash();
    VmTrash.Deleted deleted =
        request.list() || request.accept() ? null : trash.find(request.vm()).orElse(null);
    if (deleted == null) {
      return List.of();
    }
    List<String> disks = trash.recover(deleted);
    context.warn(
        "the delete has ended any protection of VM '%s'; see 'varve vm protect --help'"
            .formatted(request.vm()));
    return disks.stream()
        .map(disk -> new VmCloneChange(VmCloneChange.Kind.CHANGED, "disk " + disk, "recovered"))
        .toList();
  }

  private static List<VmCloneChange> definitionChanges(DefineVm request, OperationContext context) {
    if (Stream.of(request.trustDefinition(), request.accept(), request.list())
            .filter(it -> it)
            .count()
        > 1) {
      throw ApiException.usage(
          "`trustDefinition`, `accept` and `list` exclude each other", "give one of them");
    }
    String vm = request.vm();
    VmRollbacks rollbacks = context.internals().rollbacks();
    if (request.list()) {
      return rollbacks.withheld(vm);
    }
    if (request.accept()) {
      return rollbacks.decideWithheld(vm, false, Map.of());
    }
    List<VmCloneChange> pending = request.trustDefinition() ? rollbacks.withheld(vm) : List.of();
    if (pending.stream().anyMatch(VmCloneChange::awaitsTrust)) {
      return rollbacks.decideWithheld(vm, true, Map.of());
    }
    if (context.internals().localVms().lacksMirrorSettings(vm)) {
      return defineOnImages(request, context.internals().localVms());
    }
    Optional<String> warning = new BackupPoolGuard(context).ofMirrors(vm);
    List<VmCloneChange> changes = rollbacks.define(vm, request.trustDefinition());
    warning.ifPresent(context::warn);
    return Stream.concat(changes.stream(), pending.stream()).toList();
  }

  /// After the loss of the home, `vm add` cannot know that a VM without a domain has mirrors.
  private static List<VmCloneChange> defineOnImages(DefineVm request, LocalVms local) {
    LocalVms.Subject vm =
        new LocalVms.Subject(request.vm(), true, null, null, true, List.of(), "", null);
    local.define(vm, request.trustDefinition(), List.of(), Map.of(), true);
    local.connect(vm, List.of());
    return local.define(vm, request.trustDefinition(), List.of(), Map.of(), false);
  }

  private static Vm resume(VmRequest request, OperationContext context) {
    return VmResults.of(
        audited(context.varve().vms().resume(request.vm()), context), context.varve());
  }
}
