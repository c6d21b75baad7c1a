// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/// A result of a check, and how it relates to the others.
final class Finding {
  final FindingCode code;
  final SubjectKind subjectKind;
  final String subject;
  final String message;
  final List<Fix> fixes;
  final Set<String> affects = new TreeSet<>();
  final List<String> evidence = new ArrayList<>();
  boolean urgent = true;
  boolean cause;
  boolean consequence;

  /// Another finding reports it.
  boolean folded;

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

  /// It reports the failures of upkeep and of other checks that contain this text.
  Finding explaining(String text) {
    evidence.add(text);
    return this;
  }

  Finding explaining(List<String> texts) {
    evidence.addAll(texts);
    return this;
  }

  /// It is reported in place of these.
  Finding replacing(List<Finding> others) {
    for (Finding each : others) {
      each.folded = true;
      affects.addAll(each.affects);
    }
    return this;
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
        List.copyOf(affects));
  }
}
