// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.goal;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.protection.ProtectHost;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.DiskView;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.vm.Comparison;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.goal.Difference.Kind;
import io.varve.ops.machine.VmResults;
import io.varve.ops.policy.Policy;
import io.varve.ops.policy.PolicyResolver;
import io.varve.ops.policy.RequestSettings;
import io.varve.ops.policy.Setting;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Compares this host with its [Goal]s. It opens no source and changes nothing. One instance is one
/// observation.
public final class Differences {
  private static final List<Setting<?>> OF_DESTINATIONS =
      List.of(Setting.TO, Setting.DEST_KEEP, Setting.AWAY);

  private final OperationContext context;
  private final VmDirectory directory;
  private @Nullable List<VmDirectory.Listing> domains;
  private PolicyResolver.@Nullable All policies;

  public Differences(OperationContext context) {
    this.context = context;
    this.directory = context.internals().vmDirectory();
  }

  /// Those of the selected goals. A caller that is limited to pools sees none.
  public static List<Difference> read(OperationContext context, Predicate<Goal> selected) {
    if (context.caller().isLimitedToPools()) {
      return List.of();
    }
    try {
      Differences observer = new Differences(context);
      List<Difference> all = new ArrayList<>();
      for (Goal goal : new Goals(context.home()).all().values()) {
        if (selected.test(goal)) {
          all.addAll(observer.of(goal));
        }
      }
      all.sort(Comparator.comparing(Difference::kind).thenComparing(each -> each.goal().subject()));
      return all;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// The VMs that do not count as protected.
  public static Set<String> stopped(Collection<Difference> all) {
    return all.stream()
        .filter(Difference::stopsProtection)
        .map(Difference::vm)
        .filter(Objects::nonNull)
        .collect(Collectors.toSet());
  }

  /// What cannot be compared is a difference too.
  List<Difference> of(Goal goal) throws IOException {
    Goal.Vm vm = goal.vm();
    Goal.Rule rule = goal.rule();
    try {
      if (goal.met()) {
        return List.of();
      }
      if (vm != null) {
        return ofVm(goal, vm);
      }
      return rule != null
          ? ofRule(goal, rule)
          : goal
              .restore(context.internals().hypervisors(), context.home(), true)
              .differences()
              .stream()
              .map(each -> Difference.of(goal, kind(each), each.problem(), each.cure()))
              .toList();
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException | ApiException e) {
      Problem problem = Problems.of(e);
      return List.of(
          Difference.of(
              goal,
              Kind.CONFLICT,
              problem.detail(),
              Objects.requireNonNullElse(problem.cure(), "")));
    }
  }

  private static Kind kind(Comparison.Difference difference) {
    if (difference.step() != null) {
      return Kind.INCOMPLETE;
    }
    return difference.withheld() ? Kind.WITHHELD : Kind.CONFLICT;
  }

  private List<Difference> ofVm(Goal goal, Goal.Vm vm) {
    if (vm.stage() == Goal.Stage.OTHER || (vm.stage() == Goal.Stage.MISSING && !isComplete(vm))) {
      String problem =
          vm.problem() == null ? "it is not restored" : "its restore failed: " + vm.problem();
      return List.of(
          new Difference(
              goal,
              Kind.NOT_RESTORED,
              problem,
              find(vm).map(VmDirectory.Listing::name).orElse(null),
              List.of(),
              ""));
    }
    // A VM that the user has removed since lacks nothing.
    VmDirectory.Listing here = find(vm).orElse(null);
    List<Difference> all = new ArrayList<>();
    if (here != null && goal.request() != null && goal.request().start() && awaitsStart(vm)) {
      all.add(
          new Difference(goal, Kind.NOT_STARTED, "it is not started", here.name(), List.of(), ""));
    }
    if (here != null && vm.protection() != null) {
      ofProtection(goal, vm.protection(), here).ifPresent(all::add);
    }
    return all;
  }

  /// True if it was running on its old host, and is off on this one.
  boolean awaitsStart(Goal.Vm vm) {
    return vm.awaitsStart()
        && find(vm)
            .filter(here -> !VmResults.isActive(context.varve().vms().show(here.name())))
            .isPresent();
  }

  /// True if this host has a VM of its name or identity with all its disks.
  public boolean isComplete(Goal.Vm vm) {
    if (context.internals().restores().pending().stream()
        .anyMatch(each -> each.name().equals(vm.name()))) {
      return false;
    }
    if (!vm.disks().isEmpty()) {
      return context.varve().disks().list(Addresses.pool(vm.disks().getFirst())).stream()
          .map(DiskView::address)
          .toList()
          .containsAll(vm.disks());
    }
    return find(vm).or(() -> named(vm)).filter(each -> each.lost().isEmpty()).isPresent();
  }

  /// A name identifies only a VM about which the source records nothing else.
  private Optional<VmDirectory.Listing> find(Goal.Vm vm) {
    if (vm.id() == null && vm.domain() == null) {
      return named(vm);
    }
    return domains().stream()
        .filter(each ->
            directory.id(each.name()).filter(id -> id.equals(vm.id())).isPresent()
                || directory
                    .guest(each.name())
                    .map(VmDirectory.Guest::uuid)
                    .filter(uuid -> uuid.equals(vm.domain()))
                    .isPresent())
        .min(Comparator.comparing(each -> !each.name().equals(vm.name())));
  }

  private Optional<VmDirectory.Listing> named(Goal.Vm vm) {
    return domains().stream().filter(each -> each.name().equals(vm.name())).findFirst();
  }

  /// A rescanned pool also lists the VMs of the lost host, which have no domain here.
  private List<VmDirectory.Listing> domains() {
    if (domains == null) {
      domains =
          directory.list().stream()
              .filter(each -> directory.guest(each.name()).isPresent())
              .toList();
    }
    return domains;
  }

  private Optional<Difference> ofProtection(
      Goal goal, Goal.Protection wanted, VmDirectory.Listing vm) {
    if (policies == null) {
      policies = new PolicyResolver(context).all();
    }
    Policy policy = policies.of(vm.name(), vm.disks());
    Set<String> present = new HashSet<>(policy.get(Setting.TO));
    present.addAll(directory.destinations(vm.name()));
    boolean scheduled = !policy.isDefault(Setting.KEEP);
    List<String> missing = wanted.to().stream().filter(to -> !present.contains(to)).toList();
    List<String> parts = new ArrayList<>();
    if (wanted.keep() != null && !scheduled) {
      parts.add("scheduled snapshots");
    }
    if (!missing.isEmpty()) {
      parts.add("copies to " + String.join(", ", missing));
    }
    if (wanted.testBoot() != null && policy.isDefault(Setting.TEST_BOOT)) {
      parts.add("boot tests");
    }
    if (!parts.isEmpty()) {
      String problem = "its %s have not resumed".formatted(String.join(" and ", parts));
      return Optional.of(new Difference(goal, Kind.UNPROTECTED, problem, vm.name(), missing, ""));
    }
    if (!wanted.known() && !scheduled && present.isEmpty()) {
      String problem = "it is not protected, because the source has no valid settings for it";
      return Optional.of(
          new Difference(goal, Kind.NEEDS_POLICY, problem, vm.name(), List.of(), ""));
    }
    if (wanted.mirrored()
        && present.isEmpty()
        && !vm.disks().stream().map(Addresses::pool).allMatch(goal.source()::equals)) {
      String problem =
          "its mirrors in %s are no longer updated, and it has no destination"
              .formatted(goal.source());
      return Optional.of(
          new Difference(goal, Kind.NEEDS_POLICY, problem, vm.name(), List.of(goal.source()), ""));
    }
    return Optional.empty();
  }

  private List<Difference> ofRule(Goal goal, Goal.Rule rule) throws IOException {
    ProtectHost present = goal.rules(context.home()).rule().orElse(null);
    Policy wanted = RequestSettings.of(rule.settings());
    Policy now = present == null ? Policy.DEFAULT : RequestSettings.of(present);
    List<String> missing =
        wanted.get(Setting.TO).stream()
            .map(to -> to.equals(rule.via()) ? goal.source() : to)
            .filter(to -> !now.get(Setting.TO).contains(to))
            .toList();
    if (present != null && isAnotherRule(wanted, now)) {
      return List.of(
          Difference.of(
              goal,
              Kind.CONFLICT,
              "this host has another one; the old one had " + wanted.summary(),
              "Give it these settings with 'varve vm protect --all'."));
    }
    if (present == null || !missing.isEmpty()) {
      String problem =
          present == null ? "it is not set" : "it sends no copies to " + String.join(", ", missing);
      return List.of(new Difference(goal, Kind.INCOMPLETE, problem, null, missing, ""));
    }
    return List.of();
  }

  /// True if two rules differ in more than their destinations.
  public static boolean isAnotherRule(Policy one, Policy other) {
    return one.changesTo(other).stream()
        .anyMatch(it -> !OF_DESTINATIONS.contains(Setting.of(it.setting())));
  }
}
