// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.doctor;

import io.varve.api.Problem;
import io.varve.api.doctor.DoctorOperations;
import io.varve.api.doctor.Examination;
import io.varve.api.doctor.ExaminePools;
import io.varve.api.doctor.Finding;
import io.varve.api.doctor.FindingKind;
import io.varve.api.doctor.PoolFindings;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.Varve;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.PoolView;
import io.varve.engine.view.Internals;
import io.varve.ops.Enums;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.Absences;
import io.varve.ops.failover.ClusterHealth;
import io.varve.ops.health.Checks;
import io.varve.ops.health.TakeoverReadiness;
import io.varve.ops.machine.LibvirtWarnings;
import io.varve.ops.pool.LowSpaceCheck;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.sharing.OwnerHosts;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;

/// Registers the handlers of [DoctorOperations], and has those that examine pools.
public final class DoctorHandlers {
  private DoctorHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(DoctorOperations.EXAMINE, DoctorHandlers::examine);
    handlers.add(
        DoctorOperations.EXAMINE_POOL,
        (q, context) -> examine(new ExaminePools(List.of(q.pool()), q.fix(), q.deep()), context));
    handlers.add(DoctorOperations.CHECK, LayerChecks::check);
    handlers.add(DoctorOperations.ADOPT, Adoptions::adopt);
  }

  private static Examination examine(ExaminePools request, OperationContext context) {
    Varve varve = context.varve();
    List<String> names =
        request.pools().isEmpty() ? Internals.of(varve).poolNames() : request.pools();
    OwnerHosts owners = OwnerHosts.of(context);
    List<PoolFindings> findings = new ArrayList<>();
    for (String name : names) {
      context.concerns(name);
      try {
        findings.add(
            withProblems(
                result(varve.upkeep().doctor(name, new DoctorSpec(request.fix(), request.deep()))),
                Stream.of(
                        owners.problems(name),
                        ClusterHealth.problems(context, name),
                        TakeoverReadiness.fencing(context, name))
                    .flatMap(List::stream)
                    .toList()));
      } catch (StoreException e) {
        if (request.pools().isEmpty() && Absences.read(context).isAbsentPool(name)) {
          // The checks have its one finding.
          continue;
        }
        if (names.size() == 1 || e.code() != ProblemCode.POOL_GONE) {
          throw e;
        }
        Finding missing =
            new Finding(FindingKind.UNREADABLE, null, e.reason(), null, e.cure(), false);
        findings.add(new PoolFindings(name, 0, 0, 1, List.of(missing)));
      }
    }
    // Settings belong to no pool, and are reported with the first shared one.
    for (int i = 0; i < findings.size(); i++) {
      if (owners.isShared(findings.get(i).pool())) {
        findings.set(i, withProblems(findings.get(i), TakeoverReadiness.settings(context)));
        break;
      }
    }

    findings.removeIf(each ->
        request.pools().isEmpty()
            && each.ailments().isEmpty()
            && RecordsPool.isHidden(each.pool(), context));
    return new Examination(
        findings,
        LibvirtWarnings.nearLimit(varve, names::contains),
        LowSpaceCheck.of(
            Internals.of(varve).poolsWithoutSpace().stream()
                .filter(pool -> names.contains(pool.name()) && pool.problem() == null)
                .map(PoolView::path)),
        Checks.run(context).items(names));
  }

  /// Adds what is wrong in the cluster.
  private static PoolFindings withProblems(PoolFindings pool, List<Problem> problems) {
    List<Finding> all = new ArrayList<>(pool.ailments());
    problems.forEach(each ->
        all.add(new Finding(FindingKind.CLUSTER, null, each.detail(), null, each.cure(), false)));
    return new PoolFindings(
        pool.pool(), pool.layers(), pool.mendable(), pool.forPeople() + problems.size(), all);
  }

  private static PoolFindings result(DoctorReport report) {
    return new PoolFindings(
        report.pool(),
        report.layers(),
        report.mendable(),
        report.forPeople(),
        report.ailments().stream()
            .map(each ->
                new Finding(
                    Enums.convert(each.kind(), FindingKind.class),
                    Objects.toString(each.file(), null),
                    each.problem(),
                    each.repair(),
                    each.cure().isEmpty() ? null : each.cure(),
                    each.mended()))
            .toList());
  }
}
