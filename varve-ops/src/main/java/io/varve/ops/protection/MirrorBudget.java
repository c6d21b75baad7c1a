// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.protection.ProtectHost;
import io.varve.engine.CancelledException;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.model.PoolView;
import io.varve.engine.view.Mirrors;
import io.varve.ops.ByteSize;
import io.varve.ops.OperationContext;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/// Plans the first mirrors of a rule's new domains together. The smallest go first, so their names
/// do not decide which ones fit, and a dry run refuses the same ones as the real one.
final class MirrorBudget {
  /// @param vm the name that it would get if it were the only one
  private record Estimate(String uuid, String domain, String vm, Mirrors.Space space) {}

  private final List<Estimate> estimates = new ArrayList<>();

  /// By UUID.
  private final Map<String, ApiException> refusals = new HashMap<>();

  private MirrorBudget() {}

  /// @param domains the addresses by UUID of those that are new to the rule
  static MirrorBudget of(Map<String, String> domains, ProtectHost rule, OperationContext context) {
    MirrorBudget budget = new MirrorBudget();
    if (domains.size() > 1 && !Boolean.TRUE.equals(rule.direct())) {
      String pool = Objects.requireNonNull(rule.pool());
      Mirrors.Settings settings = new Mirrors.Settings(pool, List.of(), false, rule.plainMirror());
      domains.values().forEach(each -> budget.estimate(each, settings, context));
      budget.sort(context);
      warnOfDestinations(budget.admit(pool), rule, context);
    }
    return budget;
  }

  private void estimate(String address, Mirrors.Settings settings, OperationContext context) {
    Mirrors mirrors = context.internals().mirrors();
    try {
      Mirrors.Domain domain = mirrors.domain(address).orElse(null);
      if (domain != null && domain.vm() == null && !domain.inPools()) {
        Mirrors.Plan plan = mirrors.enable(address, null, settings, true);
        Mirrors.Space space = plan.space();
        if (space != null) {
          estimates.add(new Estimate(domain.uuid(), domain.name(), plan.vm(), space));
        }
      }
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException _) {
      // It gets no mirrors, and its own plan reports why.
    }
  }

  /// A domain whose name is not valid in Varve must not take that of another one.
  private void sort(OperationContext context) {
    List<Estimate> renamed =
        estimates.stream()
            .filter(each -> !each.vm.equals(each.domain))
            .filter(each -> estimates.stream().anyMatch(other -> other.domain.equals(each.vm)))
            .toList();
    for (Estimate each : renamed) {
      context.warn(
          "the name of domain '%s' gets a number, because another domain is called '%s'"
              .formatted(each.domain, each.vm));
    }
    estimates.sort(
        Comparator.<Estimate, Boolean>comparing(renamed::contains)
            .thenComparingLong(each -> each.space.bytes()));
  }

  /// Returns the size of the mirrors that fit.
  private long admit(String pool) {
    long admitted = 0;
    for (Estimate each : estimates) {
      Mirrors.Space space = each.space;
      if (admitted + space.peak() <= space.available()) {
        admitted += space.stored();
      } else if (space.peak() <= space.available() || admitted + space.peak() > space.usable()) {
        // Any other one exceeds the limit by itself; see MirrorSteps.
        refusals.put(
            each.uuid,
            ProtectionPlan.failure(
                "pool '%s' has too little free space for VM '%s': its mirrors need about %s, and %s are available beside those of the other VMs"
                    .formatted(
                        pool,
                        each.vm,
                        ByteSize.human(space.peak()),
                        ByteSize.human(Math.max(0, space.available() - admitted))),
                "Or add --direct, which backs up to repositories without mirrors. Or free some"
                    + " space on its file system, or give the rule another --pool."));
      }
    }
    return admitted;
  }

  /// A repository compresses, and the space of another host is not known.
  private static void warnOfDestinations(long bytes, ProtectHost rule, OperationContext context) {
    for (PoolView pool : context.internals().poolsWithoutSpace()) {
      if (pool.problem() == null && rule.to().contains(pool.name())) {
        try {
          context.internals().requireSpace(pool.path(), "their first transfer", bytes);
        } catch (StoreException e) {
          context.warn(
              "pool '%s' may be too small for the replicas of all new VMs: %s"
                  .formatted(pool.name(), e.reason()));
        }
      }
    }
  }

  /// The domains in the order in which to protect them: the new ones last.
  Map<String, String> order(Map<String, String> domains) {
    Map<String, String> ordered = new LinkedHashMap<>(domains);
    estimates.forEach(each -> ordered.put(each.uuid, ordered.remove(each.uuid)));
    return ordered;
  }

  /// @throws ApiException if the mirrors of a domain do not fit beside the others
  void require(String uuid) {
    ApiException refusal = refusals.get(uuid);
    if (refusal != null) {
      throw refusal;
    }
  }
}
