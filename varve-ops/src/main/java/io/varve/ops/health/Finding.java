// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.FailureCause.Step;
import io.varve.engine.model.ScheduleSubject;
import io.varve.ops.hook.Failure;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/// A result of a check, and how it relates to the others.
final class Finding {
  /// Recognizes the failures that a finding reports.
  interface Symptom {
    /// @param subject null if it is no VM, disk or pool
    boolean matches(@Nullable ScheduleSubject subject, FailureCause cause);
  }

  final FindingCode code;
  final SubjectKind subjectKind;
  final String subject;
  final String message;
  final List<Fix> fixes;
  final Set<String> affects = new TreeSet<>();

  /// Further subjects whose failures it reports. Unlike [#affects], they decide nothing about other
  /// findings: a VM whose destination is absent can still have problems of its own.
  private final Set<String> represented = new HashSet<>();

  /// The findings that it is reported in place of.
  private final Set<Finding> replaced = new HashSet<>();

  private final List<Symptom> symptoms = new ArrayList<>();

  /// Distinguishes it from the other findings with its code and subject.
  FailureCause origin = FailureCause.UNKNOWN;

  private @Nullable String destination;

  boolean urgent = true;
  boolean cause;
  boolean consequence;

  private boolean folded;

  Finding(FindingCode code, SubjectKind subjectKind, String subject, String message, Fix fix) {
    if (fix.discards() != null) {
      throw new IllegalArgumentException("the first fix of " + code + " discards data");
    }
    this.code = code;
    this.subjectKind = subjectKind;
    this.subject = subject;
    this.message = message;
    this.fixes = new ArrayList<>(List.of(fix));
  }

  Finding or(Fix alternative) {
    fixes.add(alternative);
    return this;
  }

  Finding urgentIf(boolean condition) {
    urgent = condition;
    return this;
  }

  Finding advice() {
    return urgentIf(false);
  }

  Finding affecting(Collection<String> subjects) {
    affects.addAll(subjects);
    return this;
  }

  /// The work on everything that it affects fails, so it reports their later consequences.
  Finding asCause() {
    cause = true;
    return this;
  }

  /// It is left out if an earlier cause affects its subject.
  Finding asConsequence() {
    consequence = true;
    return this;
  }

  Finding from(FailureCause failure) {
    origin = failure;
    return failure.step() == Step.REPLICATION ? at(failure.target()) : this;
  }

  /// See [AttentionItem#destination].
  Finding at(@Nullable String to) {
    destination = to;
    return this;
  }

  /// It reports these failures of upkeep and of other checks.
  Finding covering(Symptom symptom) {
    symptoms.add(symptom);
    return this;
  }

  /// It reports the failures of a step on whatever it affects.
  Finding covering(Step step) {
    return covering((on, failure) -> failure.step() == step && concerns(on));
  }

  /// It reports the failures with these codes on whatever it affects.
  Finding coveringCodes(ProblemCode... codes) {
    return covering((on, failure) -> failure.is(codes) && concerns(on));
  }

  boolean concerns(@Nullable ScheduleSubject other) {
    return other != null && affects.contains(other.argument());
  }

  boolean covers(@Nullable ScheduleSubject on, FailureCause failure) {
    return symptoms.stream().anyMatch(each -> each.matches(on, failure));
  }

  /// It is reported in place of these.
  Finding replacing(List<Finding> others) {
    for (Finding each : others) {
      each.foldInto(this);
      affects.addAll(each.affects);
    }
    return this;
  }

  /// Another finding reports it, and so reaches the hooks of its subjects.
  ///
  /// @param reporter null if its destination may be away, which [AwayChecks] reports later
  void foldInto(@Nullable Finding reporter) {
    folded = true;
    if (reporter != null) {
      reporter.replaced.add(this);
    }
  }

  boolean isFolded() {
    return folded;
  }

  /// It reports a failure of these subjects that has no finding of its own.
  Finding representing(Collection<String> subjects) {
    represented.addAll(subjects);
    return this;
  }

  /// All that it is reported for, including the subjects of the urgent findings folded into it.
  Set<String> subjects() {
    Set<String> subjects = new TreeSet<>();
    collectSubjects(subjects, new HashSet<>());
    return subjects;
  }

  private void collectSubjects(Set<String> subjects, Set<Finding> visited) {
    if (visited.add(this)) {
      subjects.addAll(affects);
      subjects.addAll(represented);
      replaced.stream()
          .filter(each -> each.urgent)
          .forEach(each -> each.collectSubjects(subjects, visited));
    }
  }

  /// A finding that prints the same, and affects nothing yet.
  Finding copy() {
    Finding copy = new Finding(code, subjectKind, subject, message, fixes.getFirst());
    fixes.stream().skip(1).forEach(copy::or);
    return copy.from(origin).at(destination).urgentIf(urgent);
  }

  Failure failure() {
    return Failure.of(item(), origin);
  }

  AttentionItem item() {
    return new AttentionItem(
        code.kind(),
        subjectKind,
        subject,
        message,
        fixes.getFirst(),
        urgent,
        code,
        List.copyOf(fixes.subList(1, fixes.size())),
        List.copyOf(subjects()),
        destination);
  }
}
