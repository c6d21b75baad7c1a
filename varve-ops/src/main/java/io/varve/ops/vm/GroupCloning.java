// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.ApiException;
import io.varve.api.vm.CloneVm;
import io.varve.api.vm.CloneVmGroup;
import io.varve.api.vm.ClonedVm;
import io.varve.api.vm.ClonedVmGroup;
import io.varve.api.vm.ClonedVms;
import io.varve.engine.AlreadyExistsException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmView;
import io.varve.engine.text.Names;
import io.varve.engine.view.Internals;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.auth.Authorization;
import io.varve.ops.machine.VmResults;
import io.varve.ops.pool.BackupPoolGuard;
import io.varve.ops.seed.Seeds;
import java.io.IOException;
import java.time.Duration;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/// Clones several VMs from one snapshot, each as [VmCloning] does.
record GroupCloning(CloneVmGroup request, OperationContext context) {
  private static final DateTimeFormatter SNAPSHOT_NAME =
      DateTimeFormatter.ofPattern("'clone-group-'yyyyMMdd-HHmmss-SSS").withZone(ZoneOffset.UTC);

  ClonedVmGroup run() throws IOException {
    VmLists.check(request.vms());
    if (request.targetPool() != null) {
      Authorization.requirePool(context.caller(), request.targetPool());
    }
    String snapshot =
        Objects.requireNonNullElseGet(
            request.snapshot(), () -> SNAPSHOT_NAME.format(context.clock().instant()));
    DomainAdoptions adoptions = DomainAdoptions.plan(request.vms(), request.adopt(), context);
    List<CloneVm> members = members(adoptions.vms(), snapshot);
    // The clones that belong together have the same number.
    int highest =
        request.continueSeries()
            ? members.stream()
                .mapToInt(each -> CloneSeries.highest(each.name(), context))
                .max()
                .orElseThrow()
            : 0;
    check(members, highest, adoptions);
    // The clones of different VMs must not share an identity either.
    Seeds seeds =
        VmCloning.seeds(
            members.getFirst(),
            members.stream().flatMap(each -> CloneSeries.of(each, highest).all().stream()).toList(),
            context);
    List<ClonedVms> made = adoptions.runBefore(() -> createAll(members, snapshot, highest, seeds));
    return new ClonedVmGroup(
        IntStream.range(0, made.size())
            .mapToObj(i -> made.get(i).withAdoption(adoptions.of(members.get(i).vm())))
            .toList());
  }

  private List<ClonedVms> createAll(
      List<CloneVm> members, String snapshot, int highest, @Nullable Seeds seeds) {
    List<String> vms = members.stream().map(CloneVm::vm).toList();
    if (request.snapshot() == null) {
      context
          .internals()
          .groups()
          .snapshot(vms, snapshot, VmSnapshotSpec.AUTO, SnapshotRemark.NONE);
    } else {
      VmLists.warnUnlessTogether(vms, snapshot, context);
    }
    List<ClonedVms> made = new ArrayList<>();
    try {
      for (CloneVm member : members) {
        made.add(create(member, highest, seeds, made));
      }
    } finally {
      if (request.snapshot() == null && (request.full() || request.instant() || made.isEmpty())) {
        vms.forEach(vm -> deleteSnapshot(vm, snapshot));
      } else if (request.snapshot() == null) {
        vms.forEach(vm -> context.internals().cloneUpkeep().dedicate(vm, snapshot));
      }
    }
    return made;
  }

  private List<CloneVm> members(List<String> vms, String snapshot) {
    List<String> names = request.names();
    if (names.size() != 1 && names.size() != vms.size()) {
      throw ApiException.usage(
          "%d names do not fit %d VMs".formatted(names.size(), vms.size()),
          "give a name for each clone, or one prefix for all");
    }
    List<CloneVm> members = new ArrayList<>();
    for (String vm : vms) {
      String name =
          names.size() == vms.size() ? names.get(members.size()) : names.getFirst() + "-" + vm;
      members.add(
          CloneVm.of(vm, snapshot, name)
              .full(request.full())
              .instant(request.instant())
              .targetPool(request.targetPool())
              .count(request.count())
              .continueSeries(request.continueSeries())
              .userData(request.userData())
              .sshKeys(request.sshKeys())
              .networkConfig(request.networkConfig())
              .sysprep(request.sysprep())
              .start(request.start())
              .expires(request.expires())
              .network(request.network())
              .waitFor(request.waitFor())
              .build());
    }
    return members;
  }

  /// Refuses what would otherwise stop the command at a later VM.
  private void check(List<CloneVm> members, int highest, DomainAdoptions adoptions)
      throws IOException {
    Varve varve = context.varve();
    Set<String> taken = new HashSet<>();
    Internals.of(varve).vmDirectory().list().forEach(vm -> taken.add(vm.name()));
    for (CloneVm member : members) {
      VmCloning.checkOptions(member, context);
      List<String> names = CloneSeries.of(member, highest).added();
      for (String name : names) {
        if (!taken.add(Names.check("VM", name))) {
          throw new AlreadyExistsException(
              ProblemCode.VM_EXISTS,
              "the name '%s' is taken".formatted(name),
              "Choose another name.");
        }
      }
      if (adoptions.isPending(member.vm())) {
        adoptions.requireClonable(member, request.snapshot(), names);
        continue;
      }
      VmView vm = VmHandlers.audited(Internals.of(varve).rollbacks().inspect(member.vm()), context);
      String snapshot = request.snapshot();
      if (snapshot != null
          && vm.snapshots().stream()
              .noneMatch(each -> each.name().equals(snapshot) && each.problem() == null)) {
        throw new NotFoundException(
            ProblemCode.SNAPSHOT_NOT_FOUND,
            "VM '%s' has no complete snapshot '%s'".formatted(vm.name(), snapshot),
            "List its snapshots: varve vm show " + vm.name());
      }
      if (request.start() && Internals.of(varve).vmDirectory().guest(vm.name()).isEmpty()) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "VM '%s' is not a libvirt domain, so Varve cannot start its clones"
                .formatted(vm.name()),
            "Omit --start, and start them yourself.");
      }
      String pool = request.targetPool();
      if (pool == null) {
        new BackupPoolGuard(context).checkClone(vm.name(), request.instant());
      }
      if (pool != null
          && (request.instant() || !request.full())
          && !VmResults.pools(vm).equals(List.of(pool))) {
        throw ApiException.usage(
            "only a full clone of VM '%s' can be in pool '%s'".formatted(vm.name(), pool),
            "use --full, without --instant");
      }
    }
  }

  private ClonedVms create(
      CloneVm member, int highest, @Nullable Seeds seeds, List<ClonedVms> made) {
    try {
      return VmCloning.create(member, CloneSeries.of(member, highest).added(), seeds, context);
    } catch (VarveException | ApiException e) {
      List<String> names =
          made.stream().flatMap(each -> each.clones().stream()).map(ClonedVm::name).toList();
      throw VmLists.stoppedAt(member.vm(), e, names, "clones were created");
    }
  }

  private void deleteSnapshot(String vm, String snapshot) {
    try {
      new VmDeleting(context, vm, snapshot, Duration.ZERO, false, false, false).run();
    } catch (VarveException | ApiException e) {
      context.warn(
          "the temporary snapshot %s@%s was not deleted: %s"
              .formatted(vm, snapshot, Problems.of(e).detail()));
    }
  }
}
