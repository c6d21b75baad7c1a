// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.Problem;
import io.varve.api.export.AttachDisk;
import io.varve.api.job.Job;
import io.varve.api.vm.CloneVm;
import io.varve.api.vm.CloneVmBuilder;
import io.varve.api.vm.ClonedVm;
import io.varve.api.vm.ClonedVms;
import io.varve.api.vm.VmRequest;
import io.varve.engine.CancelledException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.VmCloneOutcome;
import io.varve.engine.model.VmCloneSpec;
import io.varve.engine.serve.VhostSockets;
import io.varve.engine.view.VmTemplates;
import io.varve.image.words.ShellWord;
import io.varve.ops.Addresses;
import io.varve.ops.Fields;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.auth.Authorization;
import io.varve.ops.disk.DiskResults;
import io.varve.ops.export.ExportHandlers;
import io.varve.ops.failover.ClusterVms;
import io.varve.ops.job.JobResults;
import io.varve.ops.machine.VmResults;
import io.varve.ops.pool.BackupPoolGuard;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.seed.CloudInitCheck;
import io.varve.ops.seed.Seeds;
import io.varve.ops.seed.Sysprep;
import io.varve.ops.snapshot.Remarks;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Creates VMs from another VM.
final class VmCloning {
  private static final List<String> SHARED_BY_RESUMED =
      List.of(
          "the secrets and random state in the memory of processes",
          "boot ID",
          "file system UUIDs");

  private VmCloning() {}

  static ClonedVms create(CloneVm request, OperationContext context) throws IOException {
    if (request.targetPool() != null) {
      Authorization.requirePool(context.caller(), request.targetPool());
      RecordsPool.requireOther(request.targetPool(), context);
    }
    checkOptions(request, context);
    CloneSeries series = CloneSeries.of(request, context);
    context.storage(request.vm()).requireClonable(request);
    Seeds seeds = seeds(request, series.all(), context);
    DomainAdoptions adoptions =
        DomainAdoptions.plan(List.of(request.vm()), request.adopt(), context);
    CloneVm named = request.withVm(adoptions.vms().getFirst());
    if (request.targetPool() == null && !adoptions.isPending(named.vm())) {
      new BackupPoolGuard(context).checkClone(named.vm(), request.instant());
    }
    adoptions.requireClonable(named, named.snapshot(), series.added());
    return adoptions
        .runBefore(() -> createOrFetch(named, series.added(), seeds, context))
        .withAdoption(adoptions.of(named.vm()));
  }

  static void checkOptions(CloneVm request, OperationContext context) {
    Remarks.parse(context, request.expires(), null);
    if (Fields.duration("waitFor", request.waitFor()) != null
        && !request.start()
        && !request.resume()) {
      throw ApiException.usage("waiting for a clone needs `start`", "add `start`");
    }
    if (request.resume() && (request.full() || request.instant())) {
      throw ApiException.usage(
          "only a fast clone can resume", "omit `full` and `instant`, and flatten the clone later");
    }
    if (request.resume() && (request.sysprep() || Seeds.areNeeded(request))) {
      throw ApiException.usage(
          "a resumed guest does not boot, so cloud-init and virt-sysprep cannot change it",
          "omit their options: `resume` gives each clone its own identity");
    }
    if (request.network() != null
        && !request.network().equals(VmCloneSpec.NO_NETWORK)
        && !context.caller().has(Permission.ADMINISTER)) {
      throw new ApiException(
          Problem.of(
              403,
              "forbidden",
              "only an administrator may connect a clone to another network",
              "omit `network`, or give none"));
    }
  }

  /// A state that only a destination has is fetched first.
  private static ClonedVms createOrFetch(
      CloneVm request, List<String> names, @Nullable Seeds seeds, OperationContext context)
      throws IOException {
    try {
      return create(request, names, seeds, context);
    } catch (NotFoundException e) {
      String snapshot = request.snapshot();
      Timeline.Copy copy =
          snapshot == null || e.code() != ProblemCode.SNAPSHOT_NOT_FOUND
              ? null
              : StateFetch.find(context, request.vm(), snapshot);
      if (copy == null || context.internals().mirrors().placement(request.vm()).isInPlace()) {
        throw e;
      }
      if (request.resume()) {
        throw ApiException.usage(
            "@%s is only at a destination, and a clone resumes from a local snapshot"
                .formatted(snapshot),
            "take a snapshot with `memory`, or omit `resume`");
      }
      String fetched =
          StateFetch.fetch(
              context, context.internals().rollbacks().inspect(request.vm()), copy, false);
      return create(
          CloneVmBuilder.builder(request).snapshot(fetched).build(), names, seeds, context);
    }
  }

  /// Checks the seeds of all these clones; null if they are exact copies.
  static @Nullable Seeds seeds(CloneVm request, List<String> names, OperationContext context) {
    return Seeds.areNeeded(request) ? new Seeds(request, names, context::warn) : null;
  }

  static ClonedVms create(
      CloneVm request, List<String> names, @Nullable Seeds seeds, OperationContext context) {
    Instant expires = Remarks.parse(context, request.expires(), null).expires();
    VmTemplates.Setup setup =
        new VmTemplates.Setup(
                seeds == null ? null : seeds::image,
                seeds != null && request.sysprep() ? new Sysprep(context, seeds.use()) : null,
                request.start())
            .withStorage(request.targetPool(), request.instant())
            .withOptions(
                expires,
                request.network(),
                seeds == null || request.sysprep()
                    ? VmTemplates.GuestCheck.NONE
                    : new CloudInitCheck(context))
            .withResume(request.resume())
            .withRestriction(!context.caller().has(Permission.ADMINISTER));
    List<ClonedVm> clones = new ArrayList<>();
    for (VmCloneOutcome clone :
        context
            .internals()
            .templates()
            .clone(
                request.vm(),
                request.snapshot(),
                names,
                request.full() && !request.instant(),
                setup)) {
      clone.disks().forEach(each -> context.concerns(each.disk().pool()));
      List<String> warnings = new ArrayList<>(clone.warnings());
      boolean served =
          !clone.served().isEmpty() && clone.address() != null && serve(clone, context, warnings);
      boolean started =
          request.start() && !request.resume() && start(clone.name(), context, warnings);
      clones.add(
          new ClonedVm(
              clone.name(),
              clone.address(),
              clone.disks().stream().map(DiskResults::copy).toList(),
              clone.files().stream().map(Path::toString).toList(),
              clone.left(),
              VmResults.changes(clone.changes()),
              served,
              warnings,
              clone.address() == null ? monitorSocket(context.varve(), clone.name()) : null,
              seeds == null || !seeds.setsHostName() ? null : seeds.hostName(clone.name()),
              seeds == null ? null : seeds.address(clone.name()),
              started,
              clone.incomplete(),
              null,
              expires));
    }
    if (request.resume()) {
      resume(clones, context);
    }
    Duration patience = Fields.duration("waitFor", request.waitFor());
    long began = System.nanoTime();
    if (patience != null) {
      clones.replaceAll(clone ->
          clone.started()
              ? await(
                  clone, patience.minusNanos(System.nanoTime() - began), request.resume(), context)
              : clone);
    }
    return new ClonedVms(
        clones,
        request.resume() ? SHARED_BY_RESUMED : shared(seeds),
        request.instant() ? jobs(clones, context) : List.of(),
        null);
  }

  private static void resume(List<ClonedVm> clones, OperationContext context) {
    Map<String, VarveException> failures =
        context.internals().cloneUpkeep().resume(clones.stream().map(ClonedVm::name).toList());
    clones.replaceAll(clone -> {
      VarveException failure = failures.get(clone.name());
      if (failure != null) {
        return clone.withGuest(false, null, warnings(clone, failure));
      }
      ClusterVms.recordPower(context, clone.name(), true);
      return clone.withGuest(true, null, clone.warnings());
    });
  }

  private static List<String> warnings(ClonedVm clone, VarveException failure) {
    return Stream.concat(
            clone.warnings().stream(), Stream.of(failure.reason() + ". " + failure.cure()))
        .toList();
  }

  private static ClonedVm await(
      ClonedVm clone, Duration timeout, boolean resumed, OperationContext context) {
    try {
      return clone.withGuest(
          true,
          context.internals().cloneUpkeep().awaitAddresses(clone.name(), timeout, resumed),
          clone.warnings());
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      return clone.withGuest(true, null, warnings(clone, e));
    }
  }

  /// The unfinished jobs that flatten the clones.
  private static List<Job> jobs(List<ClonedVm> clones, OperationContext context) {
    Set<String> disks = new HashSet<>();
    clones.forEach(clone -> clone.disks().forEach(each -> disks.add(each.disk().address())));
    return JobResults.of(
        context.varve(),
        disks.stream()
            .map(Addresses::pool)
            .distinct()
            .flatMap(pool -> context.varve().jobs().list(pool, false).stream())
            .filter(job -> disks.contains(job.subject()))
            .toList());
  }

  private static List<String> shared(@Nullable Seeds seeds) {
    List<String> shared =
        new ArrayList<>(
            seeds == null
                ? List.of("host name", "machine ID", "SSH host keys")
                : seeds.preserved());
    if (seeds == null || !seeds.setsNetwork()) {
      shared.add("static IP addresses");
    }
    shared.add("file system UUIDs");
    return shared;
  }

  /// A clone that does not start is complete nevertheless, and others may be running already.
  private static boolean start(String vm, OperationContext context, List<String> warnings) {
    try {
      context.internals().cloneUpkeep().isolate(vm);
      VmHandlers.start(new VmRequest(vm), context);
      return true;
    } catch (VarveException | ApiException e) {
      warnings.add("%s did not start: %s".formatted(vm, Problems.of(e).detail()));
      return false;
    }
  }

  /// The clone of a served VM is served too. If that fails, it still works with its files.
  private static boolean serve(
      VmCloneOutcome clone, OperationContext context, List<String> warnings) {
    boolean all = true;
    for (Map.Entry<String, String> served : clone.served().entrySet()) {
      String disk = served.getKey();
      boolean vhost = served.getValue().equals(VhostSockets.PROTOCOL);
      try {
        ExportHandlers.attach(new AttachDisk(disk, clone.name(), false, vhost), context);
      } catch (IOException | VarveException | ApiException e) {
        all = false;
        warnings.add(
            "The clone opens the file of %s itself: %s. To serve it: varve attach %s --vm %s%s"
                .formatted(
                    disk,
                    Problems.of(e).detail(),
                    ShellWord.of(disk),
                    ShellWord.of(clone.name()),
                    vhost ? " --vhost" : ""));
      }
    }
    return all;
  }

  /// Null if the clone was not registered.
  private static @Nullable String monitorSocket(Varve varve, String name) {
    try {
      String address = varve.vms().show(name).address();
      return address.startsWith(VmAddresses.QMP)
          ? address.substring(VmAddresses.QMP.length())
          : null;
    } catch (NotFoundException _) {
      return null;
    }
  }
}
