// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.integrity;

import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// One damaged file.
///
/// @param problem what is wrong with it, as a phrase
/// @param affected everything that reads the damaged data
/// @param modified it looks like the work of another program, and not like bit rot
/// @param disk the name of the disk that the file belongs to, if any
public record Damage(
    Path file, String problem, List<Affected> affected, boolean modified, @Nullable String disk) {
  /// The problem of a change that cannot be located, and so cannot be repaired.
  public static final String WITHOUT_CHECKSUMS =
      "a guest had it open for writing, and no checksums show what has changed";

  public Damage(Path file, String problem, List<Affected> affected) {
    this(file, problem, affected, false, null);
  }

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

  /// The cause and the [#summary].
  ///
  /// @param subject names the file
  public String describe(String subject) {
    return subject + (modified ? " was changed by another program: " : " is damaged: ") + summary();
  }

  /// The fix for this file. That for a change names its disk, so that it accepts no bit rot
  /// elsewhere.
  public String fix(String pool) {
    if (!modified) {
      return cure(pool);
    }
    String target = disk == null ? pool : pool + "/" + disk;
    if (problem.equals(WITHOUT_CHECKSUMS)) {
      return "Delete those snapshots, or keep them as they are now: varve scrub %s --accept."
          .formatted(target);
    }
    return ("Keep the change, and replicate it: varve scrub %s --accept. Or stop the VMs that use"
            + " it, and undo it from a replica: varve scrub %s --repair --damaged"
            + " --discard-changes.")
        .formatted(target, target);
  }

  /// The fix for bit rot in a pool.
  public static String cure(String pool) {
    return ("Repair it from a replica: varve scrub %s --repair --damaged. Or keep the data as it"
            + " is: varve scrub %s --accept.")
        .formatted(pool, pool);
  }
}
