// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// How a network or a storage pool differed from its stored description before a restore.
///
/// @param present what the host had under that name, in words; null for nothing
public record Comparison(@Nullable String present, List<Difference> differences) {
  /// @param step what a restore does about it; null if it leaves it
  /// @param cure how to remove it by hand; empty if there is a step, or if it is withheld
  /// @param withheld a restore that trusts its source would have a step
  public record Difference(String problem, @Nullable String step, String cure, boolean withheld) {
    public static Difference closedBy(String step, String problem) {
      return new Difference(problem, step, "", false);
    }

    public static Difference left(String problem, String cure) {
      return new Difference(problem, null, cure, false);
    }

    public static Difference untrusted(String problem) {
      return new Difference(problem, null, "", true);
    }
  }

  /// What the restore does and what it leaves, in one line.
  public String summary() {
    List<String> parts = new ArrayList<>();
    if (present != null) {
      parts.add("exists as " + present);
    }
    differences.forEach(each -> parts.add(each.step == null ? each.problem : each.step));
    return String.join("; ", parts);
  }
}
