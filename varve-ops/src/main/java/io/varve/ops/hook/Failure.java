// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.engine.integrity.Damage;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.replica.Destination;
import java.util.List;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Something that an administrator should be told about. Its subject, code and cause identify it,
/// and its message does not.
///
/// @param subject a pool, a disk's address, `VM NAME` or `host NAME`
/// @param cure empty if none is known
/// @param code null for an event that is no finding
/// @param affects see [AttentionItem#affects]
public record Failure(
    String subject,
    String message,
    String cure,
    @Nullable FindingCode code,
    List<String> affects,
    FailureCause cause) {
  public Failure {
    // An earlier release has stored none.
    cause = Objects.requireNonNullElse(cause, FailureCause.UNKNOWN);
  }

  public Failure(String subject, FailureCause cause, String message, String cure) {
    this(subject, message, cure, null, List.of(), cause);
  }

  public static Failure of(AttentionItem item, FailureCause cause) {
    String subject =
        switch (item.subjectKind()) {
          case VM -> "VM " + item.subject();
          case HOST -> "host " + item.subject();
          case JOB -> "job " + item.subject();
          case REPOSITORY -> Destination.repository(item.subject()).toString();
          default -> item.subject();
        };
    return new Failure(subject, item.message(), cure(item), item.code(), item.affects(), cause);
  }

  /// All fixes of a finding, because the first may not fit the cause.
  static String cure(AttentionItem item) {
    return Stream.concat(Stream.of(item.fix()), item.alternatives().stream())
        .map(Fix::description)
        .collect(Collectors.joining("\n  or: "));
  }

  /// The disks and VMs that read a damaged file.
  public static List<ScheduleSubject> readersOf(Damage damage) {
    return damage.affected().stream()
        .map(each -> each.subject().replaceFirst("@.*", ""))
        .distinct()
        .map(name ->
            ScheduleSubject.parse(name.replaceFirst(" ", ":")).orElse(ScheduleSubject.disk(name)))
        .toList();
  }

  /// Equal for two reports of one failure. A failure that spreads to another VM is a new one.
  String identity() {
    return String.join(
        "\n",
        subject,
        String.valueOf(code),
        cause.step().name(),
        cause.problem(),
        cause.target(),
        String.join(" ", vms()));
  }

  /// The names of the VMs that it affects.
  List<String> vms() {
    return affects.stream()
        .flatMap(each -> ScheduleSubject.nameOf(ScheduleSubject.Kind.VM, each).stream())
        .toList();
  }
}
