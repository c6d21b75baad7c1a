// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.integrity;

import java.nio.file.Path;
import java.util.List;

/// One damaged file.
///
/// @param problem what is wrong with it, as a phrase
/// @param affected everything that reads the damaged data
public record Damage(Path file, String problem, List<Affected> affected) {
  /// @param subject the address of a snapshot or disk, or `VM NAME@SNAPSHOT`
  /// @param ranges guest offsets; empty if the data itself is not known to be wrong
  public record Affected(String subject, List<Range> ranges) {}

  public record Range(long offset, long length) {}

  /// The problem and the first few subjects, in one line.
  public String summary() {
    List<String> names = affected.stream().map(Affected::subject).limit(3).toList();
    int more = affected.size() - names.size();
    return names.isEmpty()
        ? problem
        : "%s; it affects %s%s"
            .formatted(problem, String.join(", ", names), more > 0 ? " and " + more + " more" : "");
  }

  /// The fix for any damage in a pool.
  public static String cure(String pool) {
    return ("Repair it from a replica: varve scrub %s --repair --damaged. Or keep the data as it"
            + " is: varve scrub %s --accept.")
        .formatted(pool, pool);
  }
}
