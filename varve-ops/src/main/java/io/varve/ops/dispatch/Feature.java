// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.dispatch;

import io.varve.api.recovery.RestoreOperations;
import io.varve.ops.Handlers;
import io.varve.ops.audit.AuditHandlers;
import io.varve.ops.backup.BackupHandlers;
import io.varve.ops.clone.CloneHandlers;
import io.varve.ops.copy.CopyHandlers;
import io.varve.ops.data.DataHandlers;
import io.varve.ops.disk.DiskHandlers;
import io.varve.ops.doctor.DoctorHandlers;
import io.varve.ops.export.ExportHandlers;
import io.varve.ops.failover.ClusterVms;
import io.varve.ops.files.FileHandlers;
import io.varve.ops.goal.GoalEnd;
import io.varve.ops.hook.HookHandlers;
import io.varve.ops.host.HostDrill;
import io.varve.ops.host.HostRestore;
import io.varve.ops.host.SingleRestore;
import io.varve.ops.job.JobHandlers;
import io.varve.ops.metrics.MetricsCollector;
import io.varve.ops.pool.PoolHandlers;
import io.varve.ops.protection.HostRuleRun;
import io.varve.ops.protection.ProtectionHandlers;
import io.varve.ops.protection.SentDomains;
import io.varve.ops.protection.VmListing;
import io.varve.ops.recovery.RestoreHandlers;
import io.varve.ops.recovery.VerificationHandlers;
import io.varve.ops.relocate.RelocateHandlers;
import io.varve.ops.run.RunHandlers;
import io.varve.ops.schedule.ScheduleHandlers;
import io.varve.ops.scrub.ScrubHandlers;
import io.varve.ops.sharing.ClusterResults;
import io.varve.ops.sharing.SharingHandlers;
import io.varve.ops.snapshot.SnapshotHandlers;
import io.varve.ops.system.SystemHandlers;
import io.varve.ops.token.TokenHandlers;
import io.varve.ops.vm.GroupHandlers;
import io.varve.ops.vm.VmHandlers;

/// The packages of handlers. Each is loaded on first use, so a command loads only its own.
enum Feature {
  VM,
  CLONE,
  RELOCATE,
  DATA,
  DISK,
  FILES,
  COPY,
  BACKUP,
  DOCTOR,
  SCRUB,
  HOOK,
  POOL,
  PROTECTION,
  RECOVERY,
  SCHEDULE,
  SHARING,
  SYSTEM,
  JOB,
  EXPORT,
  AUDIT,
  RUN,
  METRICS,
  TOKEN,
  CLUSTER,
  SNAPSHOT;

  void register(Handlers handlers) {
    switch (this) {
      case VM -> {
        VmListing.register(handlers);
        VmHandlers.register(
            handlers, (context, domain) -> new SentDomains(context).disksDeleted(domain));
        GroupHandlers.register(handlers);
      }
      case RELOCATE -> RelocateHandlers.register(handlers);
      case CLONE -> CloneHandlers.register(handlers);
      case DATA -> DataHandlers.register(handlers);
      case DISK -> DiskHandlers.register(handlers);
      case FILES -> FileHandlers.register(handlers);
      case COPY -> CopyHandlers.register(handlers);
      case BACKUP -> BackupHandlers.register(handlers);
      case DOCTOR -> DoctorHandlers.register(handlers);
      case SCRUB -> ScrubHandlers.register(handlers);
      case HOOK -> HookHandlers.register(handlers);
      case POOL -> PoolHandlers.register(handlers);
      case PROTECTION -> ProtectionHandlers.register(handlers);
      case RECOVERY -> {
        RestoreHandlers.register(handlers, SingleRestore::complete);
        handlers.add(RestoreOperations.RESTORE_HOST, HostRestore::run);
        handlers.add(RestoreOperations.ACCEPT, GoalEnd::accept);
        handlers.add(RestoreOperations.DRILL, HostDrill::run);
        VerificationHandlers.register(handlers);
      }
      case SCHEDULE ->
          ScheduleHandlers.register(
              handlers,
              (context, dryRun, events) -> {
                if (!dryRun) {
                  new SentDomains(context).update();
                }
                HostRuleRun.upkeep(context, dryRun, events);
              });
      case SHARING -> SharingHandlers.register(handlers);
      case SYSTEM -> SystemHandlers.register(handlers);
      case JOB -> JobHandlers.register(handlers);
      case EXPORT -> ExportHandlers.register(handlers);
      case AUDIT -> AuditHandlers.register(handlers);
      case RUN -> RunHandlers.register(handlers);
      case METRICS -> MetricsCollector.register(handlers);
      case CLUSTER -> {
        ClusterResults.register(handlers);
        ClusterVms.register(handlers);
      }
      case TOKEN -> TokenHandlers.register(handlers);
      case SNAPSHOT -> SnapshotHandlers.register(handlers);
    }
  }
}
