// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.system.AttentionItem;
import io.varve.api.system.AttentionKind;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.ScheduleSubject;
import io.varve.ops.Addresses;
import io.varve.ops.Enums;
import io.varve.ops.hook.Failure;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The findings of one run of [Checks], in the order of the checks.
public final class Findings {
  private final Inventory inventory;
  private final List<Finding> all = new ArrayList<>();

  /// Their addresses. A finding names only one damaged disk of each VM.
  final Set<String> damagedDisks = new HashSet<>();

  Findings(Inventory inventory) {
    this.inventory = inventory;
  }

  Finding add(FindingCode code, SubjectKind kind, String subject, String message, Fix fix) {
    all.add(new Finding(code, kind, subject, message, fix));
    return all.getLast();
  }

  Finding add(FindingCode code, ScheduleSubject subject, String message, Fix fix) {
    return add(code, Enums.convert(subject.kind(), SubjectKind.class), subject.name(), message, fix)
        .affecting(inventory.withDependents(subject));
  }

  List<Finding> all() {
    return all;
  }

  Inventory inventory() {
    return inventory;
  }

  /// True if a disk of this host is damaged, or its pool is unavailable.
  boolean isUnreadable(String disk) {
    return damagedDisks.contains(disk)
        || inventory.pools().stream()
            .anyMatch(pool -> pool.problem() != null && disk.startsWith(pool.name() + "/"));
  }

  /// The finding that reports why a disk [#isUnreadable]; null if its pool may be away.
  @Nullable Finding whyUnreadable(String disk) {
    return blocker(ScheduleSubject.pool(Addresses.pool(disk)))
        .or(() -> blocker(ScheduleSubject.disk(disk)))
        .orElse(null);
  }

  /// Folds consequences into their causes, and returns the rest.
  List<Finding> fold() {
    Map<String, Finding> blocked = new HashMap<>();
    for (Finding each : all) {
      Finding cause = blocked.get(Enums.word(each.subjectKind) + ":" + each.subject);
      if (each.consequence && cause != null) {
        each.foldInto(cause);
      }
      if (each.cause && each.urgent) {
        each.affects.forEach(subject -> blocked.putIfAbsent(subject, each));
      }
    }
    return all.stream().filter(each -> !each.isFolded()).toList();
  }

  /// True if all work on a subject fails for a cause that has been reported.
  boolean isBlocked(@Nullable ScheduleSubject subject) {
    return blocker(subject).isPresent();
  }

  private Optional<Finding> blocker(@Nullable ScheduleSubject subject) {
    return all.stream()
        .filter(each -> each.cause && each.urgent && each.concerns(subject))
        .findFirst();
  }

  /// The finding that reports this very failure. An overlay does so while it is still advice.
  Optional<Finding> reporter(@Nullable ScheduleSubject subject, FailureCause cause) {
    return all.stream()
        .filter(each -> each.urgent || each.code == FindingCode.FOREIGN_OVERLAY)
        .filter(each -> each.covers(subject, cause))
        .findFirst();
  }

  /// The finding that reports this failure or its cause.
  Optional<Finding> explanation(@Nullable ScheduleSubject subject, FailureCause cause) {
    return blocker(subject).or(() -> reporter(subject, cause));
  }

  boolean explains(@Nullable ScheduleSubject subject, FailureCause cause) {
    return explanation(subject, cause).isPresent();
  }

  /// One for each cause, most urgent first. The first of several VMs stands for their equal
  /// findings, which would print the same lines.
  private List<Finding> reported() {
    Map<Object, Finding> distinct = new LinkedHashMap<>();
    for (Finding each : fold()) {
      boolean shared = each.subjectKind == SubjectKind.VM || each.code == FindingCode.UPKEEP_FAILED;
      Object key = shared ? List.of(each.code, each.urgent, each.message, each.fixes) : each.item();
      distinct.computeIfAbsent(key, _ -> each.copy()).affecting(each.subjects());
    }
    return distinct.values().stream()
        .sorted(
            Comparator.comparing((Finding each) -> !each.urgent)
                .thenComparing(each -> rank(each.code)))
        .toList();
  }

  /// A VM that has lost a part of itself is as urgent as damage, unlike other problems of VMs.
  private static AttentionKind rank(FindingCode code) {
    return switch (code) {
      case DISK_DELETED, DOMAIN_MISSING, FIRMWARE_LOST -> AttentionKind.DAMAGE;
      default -> code.kind();
    };
  }

  /// One item for each cause, most urgent first.
  public List<AttentionItem> items() {
    return reported().stream().map(Finding::item).toList();
  }

  /// The same without those that concern only other pools.
  public List<AttentionItem> items(Collection<String> pools) {
    return items().stream()
        .filter(item -> {
          List<String> own =
              item.affects().stream()
                  .flatMap(each -> ScheduleSubject.parse(each).stream())
                  .filter(each -> each.kind() != ScheduleSubject.Kind.VM)
                  .map(each -> each.name().replaceFirst("/.*", ""))
                  .toList();
          return own.isEmpty() || !Collections.disjoint(own, pools);
        })
        .toList();
  }

  /// Including the consequences that [#items] leaves out.
  public List<AttentionItem> unfolded() {
    return all.stream().map(Finding::item).toList();
  }

  /// The urgent items, as hooks get them.
  public List<Failure> failures() {
    return reported().stream().filter(each -> each.urgent).map(Finding::failure).toList();
  }

  /// True if an earlier finding is still there, or if another problem may hide it.
  ///
  /// @param relevant selects the findings of one hook, for which an earlier finding of several VMs
  ///   ends when its own have recovered
  public boolean mayPersist(Failure earlier, Predicate<Failure> relevant) {
    return all.stream()
        .filter(each -> each.urgent)
        .anyMatch(each ->
            each.code == FindingCode.NOT_CHECKED
                || (continues(each, earlier) && relevant.test(each.failure())));
  }

  private static boolean continues(Finding finding, Failure earlier) {
    boolean same = finding.code == earlier.code();
    return (same && finding.failure().subject().equals(earlier.subject()))
        || ((same || finding.cause) && !Collections.disjoint(finding.affects, earlier.affects()));
  }

  /// The first few names, for a message.
  static String some(Collection<String> names) {
    String first = names.stream().limit(3).collect(Collectors.joining(", "));
    return names.size() > 3 ? "%s and %d more".formatted(first, names.size() - 3) : first;
  }
}
