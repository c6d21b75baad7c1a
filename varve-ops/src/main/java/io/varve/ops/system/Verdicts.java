// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.system;

import io.varve.api.protection.Domain;
import io.varve.api.protection.ProtectHost;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.OverviewRow;
import io.varve.api.system.Protection;
import io.varve.api.system.Verdict;
import io.varve.engine.VarveException;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.text.Count;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.policy.HostRules;
import io.varve.ops.pool.CopyPlacement;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// Judges the VMs of a host.
final class Verdicts {
  private static final int NAMED = 10;

  /// In the order of the text.
  private enum Coverage {
    BACKED_UP(""),
    SAME_STORAGE(""),
    SNAPSHOTS("with snapshots only"),
    NOTHING_YET("without a snapshot yet"),
    UNPROTECTED("not protected");

    private final String words;

    Coverage(String words) {
      this.words = words;
    }
  }

  private final OperationContext context;
  private final CopyPlacement placement;
  private final Map<Coverage, List<String>> vms = new EnumMap<>(Coverage.class);
  private final List<ProtectHost> rules = new ArrayList<>();

  Verdicts(OperationContext context, CopyPlacement placement) {
    this.context = context;
    this.placement = placement;
    try {
      rules.addAll(HostRules.all(context.home()));
    } catch (IOException | VarveException e) {
      context.warn("the rule's exceptions are unknown: " + Problems.of(e).detail());
    }
  }

  /// @param domains the unregistered ones; null if they cannot be listed
  Verdict of(
      List<OverviewRow> rows, @Nullable List<Domain> domains, List<AttentionItem> attention) {
    for (OverviewRow vm : rows) {
      Coverage coverage = coverage(vm);
      if (coverage != Coverage.UNPROTECTED
          || vm.protection().stopped()
          || context
              .internals()
              .vmDirectory()
              .guest(vm.name())
              .filter(guest -> isExcepted(guest.address()))
              .isEmpty()) {
        add(coverage, vm.name());
      }
    }
    for (Domain domain : Objects.requireNonNullElse(domains, List.<Domain>of())) {
      String address = VmAddresses.LIBVIRT + domain.name();
      if (!isExcepted(address) && !HostRules.name(address).startsWith("varve-verify-")) {
        add(Coverage.UNPROTECTED, domain.name());
      }
    }
    List<AttentionItem> problems = attention.stream().filter(AttentionItem::urgent).toList();
    Verdict.Level level =
        !problems.isEmpty()
            ? Verdict.Level.PROBLEM
            : domains != null && Set.of(Coverage.BACKED_UP).containsAll(vms.keySet())
                ? Verdict.Level.OK
                : Verdict.Level.WARNING;
    return new Verdict(
        level,
        problems.isEmpty() ? "no problems found" + counts() : describe(problems),
        names(Coverage.SNAPSHOTS),
        names(Coverage.UNPROTECTED));
  }

  private void add(Coverage coverage, String name) {
    vms.computeIfAbsent(coverage, _ -> new ArrayList<>()).add(name);
  }

  private List<String> names(Coverage coverage) {
    return vms.getOrDefault(coverage, List.of());
  }

  private boolean isExcepted(String address) {
    return rules.stream()
        .anyMatch(rule ->
            new HostRules(context.home(), rule.libvirt()).has(address)
                && rule.except().stream().anyMatch(pattern -> HostRules.matches(pattern, address)));
  }

  /// Only a copy that exists counts, and only if upkeep updates it.
  private Coverage coverage(OverviewRow vm) {
    Protection protection = vm.protection();
    if (protection.stopped() || (protection.keep() == null && protection.to().isEmpty())) {
      return Coverage.UNPROTECTED;
    }
    if (vm.newestReplica() != null && !protection.to().isEmpty()) {
      return placement.of(vm.disks(), _ -> protection.to()).otherStorage()
          ? Coverage.BACKED_UP
          : Coverage.SAME_STORAGE;
    }
    if (vm.newestSnapshot() == null) {
      return Coverage.NOTHING_YET;
    }
    return placement.of(vm.disks(), _ -> List.of()).otherStorage()
        ? Coverage.BACKED_UP
        : Coverage.SNAPSHOTS;
  }

  private String counts() {
    int total = vms.values().stream().mapToInt(List::size).sum();
    if (total == 0) {
      return "";
    }
    int beside = names(Coverage.SAME_STORAGE).size();
    StringBuilder text =
        new StringBuilder(
            "; %d of %s backed up"
                .formatted(names(Coverage.BACKED_UP).size() + beside, Count.of(total, "VM")));
    if (beside > 0) {
      text.append(" (%d only to the same file system)".formatted(beside));
    }
    vms.forEach((coverage, names) -> {
      if (!coverage.words.isEmpty()) {
        text.append(", ").append(names.size()).append(' ').append(coverage.words);
      }
    });
    return text.toString();
  }

  private static String describe(List<AttentionItem> problems) {
    List<String> names =
        problems.stream()
            .flatMap(item -> item.affects().stream())
            .flatMap(each -> ScheduleSubject.nameOf(ScheduleSubject.Kind.VM, each).stream())
            .distinct()
            .toList();
    String affected =
        names.size() <= NAMED
            ? String.join(", ", names)
            : "%s ... %s (%d in all)"
                .formatted(String.join(", ", names.subList(0, 3)), names.getLast(), names.size());
    return Count.of(problems.size(), "problem")
        + " found"
        + (names.isEmpty() ? "" : ", affecting " + affected);
  }
}
