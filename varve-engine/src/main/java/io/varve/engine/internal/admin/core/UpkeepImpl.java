// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.core;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Upkeep;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.admin.doctor.Doctor;
import io.varve.engine.internal.admin.doctor.Rescan;
import io.varve.engine.internal.disk.merge.Compaction;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.relocate.AdoptDisks;
import io.varve.engine.internal.vm.relocate.AdoptPlan;
import io.varve.engine.internal.vm.relocate.AdoptScan;
import io.varve.engine.internal.vm.relocate.AdoptedVms;
import io.varve.engine.model.AdoptReport;
import io.varve.engine.model.AdoptSpec;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.policy.Verb;
import io.varve.engine.text.Names;
import java.util.HashSet;
import java.util.Set;

/// Adopts existing images, and checks and repairs pools.
public record UpkeepImpl(
    Context context,
    Journal journal,
    Resolver resolver,
    OperationRunner operations,
    VmConnector connector,
    AdoptDisks adopt,
    Compaction compaction,
    Rescan rescan,
    VmDisks vmDisks)
    implements Upkeep {

  @Override
  public AdoptReport adopt(AdoptSpec spec) {
    requireNames(spec);
    return Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(spec.pool());
      if (!poolDir.virtual()) {
        throw new RefusedException(
            ProblemCode.NOT_ALLOWED_HERE,
            "pool '"
                + poolDir.row().name()
                + "' is on external storage, where each disk is a single image",
            "Adopt into a pool on virtual storage, or use 'varve disk register' for one image.");
      }
      poolDir.requirePresent();
      AdoptScan scan = new AdoptScan(context, poolDir, spec);
      AdoptPlan plan = scan.plan();
      if (plan.files().size() > plan.disks().size()) {
        Policy.require(context, poolDir, Verb.STORAGE_SNAPSHOT);
      }
      AdoptReport planned = plan.report(poolDir, scan.notes(), false);
      // With a copy, VMs keep the original files.
      AdoptedVms vms = spec.copy() ? null : new AdoptedVms(connector, vmDisks, planned);
      if (spec.dryRun()) {
        context.write(tx -> AdoptDisks.requireFree(tx, poolDir, plan));
        return vms == null ? planned : vms.follow(planned);
      }
      operations.inPool(
          poolDir,
          plan.family(),
          () -> {
            adopt.adopt(poolDir, plan);
            return true;
          });
      AdoptReport done = plan.report(poolDir, scan.notes(), true);
      return vms == null ? done : vms.follow(done);
    });
  }

  private static void requireNames(AdoptSpec spec) {
    Set<String> names = new HashSet<>();
    for (AdoptSpec.Top top : spec.disks()) {
      if (!names.add(Names.check("disk", top.name()))) {
        throw new InvalidRequestException(
            ProblemCode.INVALID_REQUEST, "the name '" + top.name() + "' is given to two disks", "");
      }
    }
    if (names.isEmpty()) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST, "there is no disk to adopt", "Name one and its file.");
    }
  }

  @Override
  public DoctorReport doctor(String pool, DoctorSpec spec) {
    return Problems.guard(() ->
        new Doctor(
                context,
                journal,
                resolver,
                connector,
                compaction,
                rescan,
                resolver.pool(pool),
                spec)
            .run());
  }
}
