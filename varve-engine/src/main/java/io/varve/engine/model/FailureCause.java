// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import io.varve.engine.ProblemCode;
import java.util.Locale;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Identifies a failure independently of its message. Two failures of one subject are the same if
/// their causes are equal.
///
/// @param problem the code of what went wrong, such as `no-space`; empty if that is unknown
/// @param target see each step; otherwise empty
public record FailureCause(FailureCause.Step step, String problem, String target) {
  public static final FailureCause UNKNOWN = of(Step.OTHER);

  /// The work that has failed.
  public enum Step {
    /// A schedule cannot be read, or has no disks to work on.
    SCHEDULE,
    /// The pool is above the limit of a schedule.
    POOL_FULL,
    SNAPSHOT,
    RETENTION,
    /// The target is the destination.
    REPLICATION,
    /// A replica lacks a disk. The target is its device.
    UNCOVERED_DISK,
    /// A file does not match its checksums. The target is the file.
    DAMAGE,
    /// For a repository, that is the target, as a destination.
    SCRUB,
    /// The target is the VM.
    BOOT_TEST,
    /// The target is the name of the hook, if that is known.
    HOOK,
    /// The target is the repository, as a destination.
    OBJECT_LOCK,
    /// The target is the repository, as a destination.
    PRUNE,
    JOB,
    /// The rule for all domains.
    RULE,
    /// A check could not read what it needs.
    CHECK,
    CLUSTER,
    OTHER
  }

  public static FailureCause of(Step step) {
    return of(step, "");
  }

  public static FailureCause of(Step step, String code) {
    return new FailureCause(step, code, "");
  }

  /// @param code null if it is unknown
  public static FailureCause of(Step step, @Nullable ProblemCode code) {
    return of(step, code == null ? "" : word(code));
  }

  private static String word(ProblemCode code) {
    return code.name().toLowerCase(Locale.ROOT).replace('_', '-');
  }

  public FailureCause at(String changed) {
    return new FailureCause(step, problem, changed);
  }

  /// True if it has one of these codes.
  public boolean is(ProblemCode... codes) {
    return Stream.of(codes).map(FailureCause::word).anyMatch(problem::equals);
  }
}
