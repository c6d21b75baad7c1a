// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.recovery.DrillHost;
import io.varve.api.recovery.DrillOutcome;
import io.varve.api.recovery.DrillReport;
import io.varve.api.recovery.DrilledVm;
import io.varve.api.recovery.RestoreHost;
import io.varve.engine.VarveException;
import io.varve.engine.recovery.Drill;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.replica.Destination;
import io.varve.ops.Enums;
import io.varve.ops.Fields;
import io.varve.ops.OperationContext;
import io.varve.ops.goal.FailedDrills;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.machine.VmResults;
import io.varve.ops.peer.Destinations;
import io.varve.ops.protection.HostSettings;
import io.varve.ops.recovery.BackupVerification;
import io.varve.ops.recovery.VerificationHandlers;
import io.varve.ops.repository.SelectedBackup;
import java.io.Closeable;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Rehearses a [HostRestorePlan] as if this host had none of its VMs.
public final class HostDrill {
  private final DrillHost request;
  private final OperationContext context;
  private final @Nullable String libvirt;
  private final Instant began;

  private HostDrill(DrillHost request, OperationContext context) {
    this.libvirt = new LibvirtDomains(context).connection(request.libvirt());
    this.request = request;
    this.context = context;
    this.began = context.clock().instant();
  }

  public static DrillReport run(DrillHost request, OperationContext context) throws IOException {
    if (context.caller().isLimitedToPools()) {
      throw new ApiException(
          Problem.of(
              403,
              "forbidden",
              "a token that is limited to pools cannot run a drill",
              "Use a token without that limit."));
    }
    Destination source = Destinations.parse(request.source());
    if (source.isLocalPool() && source.name().equals(request.pool())) {
      throw ApiException.usage("a drill does not write to its source", "name another `pool`");
    }
    return new HostDrill(request, context).run();
  }

  private DrillReport run() throws IOException {
    Duration timeout = VerificationHandlers.timeout(request.timeout());
    Long memory = Fields.size("memory", request.memory());
    RestoreHost restore =
        RestoreHost.of(request.source(), request.pool())
            .except(request.except())
            .fromHost(request.fromHost())
            .before(request.before())
            .asOf(request.asOf())
            .libvirt(libvirt)
            .build();
    HostRestorePlan plan = HostRestorePlan.onEmptyHost(restore, context);
    List<Drill.Vm> vms =
        plan.entries().stream().map(entry -> vm(plan.source(), entry, timeout)).toList();
    Drill.Report report;
    try (Closeable _ = plan.pin(restore, context)) {
      report =
          context
              .internals()
              .verifications()
              .drill(
                  new Drill(
                      plan.source().name(),
                      request.pool(),
                      libvirt,
                      memory,
                      vms,
                      plan.source().damage().isEmpty()),
                  each -> context.event(of(each)));
    }
    DrillReport result =
        new DrillReport(
            VerificationHandlers.of(report.summary()),
            micros(report.duration()),
            report.memoryBytes(),
            report.networked(),
            report.vms().stream().map(this::of).toList(),
            plan.describeSkipped(),
            plan.source().damage());
    new FailedDrills(context.home())
        .record(request, result, plan.skipped().stream().map(HostSource.Skipped::vm).toList());
    return result;
  }

  private Drill.Vm vm(HostSource source, VmPlan entry, Duration timeout) {
    List<String> exclude = Objects.requireNonNullElse(entry.request().exclude(), List.of());
    return new Drill.Vm(
        new Verifications.Spec(
            request.pool(), entry.name(), pattern(entry.vm()), timeout, libvirt, exclude, null),
        !entry.request().disksOnly(),
        new Drill.Source() {
          @Override
          public Restores.Spec select() throws IOException {
            return spec(source, entry.vm()).libvirt(libvirt).exclude(exclude).build();
          }

          @Override
          public Restores.Transport transport(Restores.Spec restore) {
            return new BackupVerification(context).transport(restore);
          }
        });
  }

  private Restores.Spec.Builder spec(HostSource source, HostSource.Vm vm) throws IOException {
    VarveException unreadable = vm.stored().problem();
    if (unreadable != null) {
      throw unreadable;
    }
    Destination place = Destinations.parse(source.name());
    if (!place.isRepository()) {
      return Restores.Spec.of(source.name(), vm.name(), request.pool())
          .vmId(vm.stored().key())
          .snapshot(vm.selector());
    }
    SelectedBackup backup =
        request.asOf() == null
            ? SelectedBackup.selectForTest(context, place.name(), vm.name(), vm.selector())
            : SelectedBackup.select(
                context, place.name(), vm.name(), vm.selector(), request.asOf());
    return Restores.Spec.of(backup.toString(), vm.name(), request.pool());
  }

  /// Null to wait for the guest agent.
  private @Nullable String pattern(HostSource.Vm vm) {
    HostSettings settings = vm.settings();
    if (request.pattern() != null || settings == null) {
      return request.pattern();
    }
    String stored = settings.bootPattern();
    if (stored != null && !VerificationHandlers.isSafePattern(stored)) {
      context.warn(
          "the stored pattern of VM '%s' is too complex to be trusted, so the drill waits for its guest agent"
              .formatted(vm.name()));
      return null;
    }
    return stored;
  }

  private DrilledVm of(Drill.Result result) {
    Drill.Restored restored = result.restored();
    Drill.Boot boot = result.boot();
    return new DrilledVm(
        result.vm(),
        Enums.convert(result.outcome(), DrillOutcome.class),
        restored == null ? null : restored.snapshot(),
        restored == null ? null : restored.taken(),
        restored == null
            ? null
            : Math.max(0, Duration.between(restored.taken(), began).toSeconds()),
        restored == null ? null : micros(restored.duration()),
        boot == null ? null : micros(boot.duration()),
        boot == null ? null : boot.batch(),
        VerificationHandlers.visible(result.detail(), context.caller()),
        result.cure().isEmpty() ? null : result.cure(),
        boot == null ? List.of() : VmResults.changes(boot.changes()));
  }

  private static long micros(Duration time) {
    return time.toNanos() / 1000;
  }
}
