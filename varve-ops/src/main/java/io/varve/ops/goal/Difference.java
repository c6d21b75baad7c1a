// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.goal;

import java.util.List;
import org.jspecify.annotations.Nullable;

/// How this host differs from a [Goal].
///
/// @param problem a clause about the goal's subject
/// @param vm the VM of this host that it concerns
/// @param to the destinations that the VM or the rule lacks
/// @param cure how to remove it by hand; empty if its kind tells that
public record Difference(
    Goal goal, Kind kind, String problem, @Nullable String vm, List<String> to, String cure) {
  public enum Kind {
    NOT_RESTORED,
    NOT_STARTED,
    /// A VM lacks its schedule, its boot tests or a destination.
    UNPROTECTED,
    /// A VM lacks copies, and only the user can choose a destination or a policy.
    NEEDS_POLICY,
    /// Repeating the restore removes it.
    INCOMPLETE,
    /// Only a restore that trusts its source removes it.
    WITHHELD,
    /// No restore removes it.
    CONFLICT
  }

  static Difference of(Goal goal, Kind kind, String problem, String cure) {
    return new Difference(goal, kind, problem, null, List.of(), cure);
  }

  /// True if the VM does not count as protected.
  public boolean stopsProtection() {
    return kind == Kind.UNPROTECTED || kind == Kind.NEEDS_POLICY;
  }

  public String text() {
    return (goal.subject() + ": " + problem).replaceAll("[\\p{Cc}\\p{Cf}]", " ");
  }
}
