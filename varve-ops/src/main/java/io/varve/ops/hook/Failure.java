// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.engine.integrity.Damage;
import io.varve.engine.model.EventSubject;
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
/// @param cure empty if none is known
/// @param code null for an event that is no finding
/// @param affects see [AttentionItem#affects]
public record Failure(
    EventSubject subject,
    String message,
    String cure,
    @Nullable FindingCode code,
    List<String> affects,
    FailureCause cause) {
  public Failure {
    // An earlier release has stored none.
    cause = Objects.requireNonNullElse(cause, FailureCause.UNKNOWN);
  }

  public Failure(EventSubject subject, FailureCause cause, String message, String cure) {
    this(subject, message, cure, null, List.of(), cause);
  }

  public static Failure of(AttentionItem item, FailureCause cause) {
    EventSubject subject =
        switch (item.subjectKind()) {
          case VM -> EventSubject.vm(item.subject());
          case HOST -> EventSubject.of("host " + item.subject());
          case JOB -> EventSubject.of("job " + item.subject());
          case REPOSITORY -> EventSubject.of(Destination.repository(item.subject()).toString());
          // The failure of a domain is reported as that of a service.
          case SERVICE -> EventSubject.parse(item.subject());
          default -> EventSubject.of(item.subject());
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
        .map(EventSubject::parse)
        .map(each ->
            each.isVm() ? ScheduleSubject.vm(each.name()) : ScheduleSubject.disk(each.name()))
        .toList();
  }

  /// Equal for two reports of one failure. A failure that spreads to another VM is a new one.
  String identity() {
    return String.join(
        "\n",
        subject.toString(),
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
