// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.VarveException;
import io.varve.engine.model.DoctorReport.Ailment;
import io.varve.engine.model.DoctorReport.Kind;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Collects the doctor's findings. With `--fix`, it runs each repair as the finding is added.
final class Findings {
  private final boolean fix;
  private final List<Ailment> all = new ArrayList<>();

  Findings(boolean fix) {
    this.fix = fix;
  }

  /// A repair, which throws if it fails.
  @FunctionalInterface
  interface Repair {
    void run() throws IOException;
  }

  List<Ailment> all() {
    return all;
  }

  boolean has(Kind kind) {
    return all.stream().anyMatch(a -> a.kind() == kind);
  }

  /// Adds a finding that needs manual repair.
  void report(Kind kind, @Nullable Path file, String problem, String cure) {
    all.add(new Ailment(kind, file, problem, null, cure, false));
  }

  /// Adds findings that share one repair, which is not repeated once it has succeeded.
  void mendAll(List<Finding> findings, String description, Repair repair) {
    boolean repaired = false;
    for (Finding each : findings) {
      Repair rest = repaired ? () -> {} : repair;
      repaired = mend(each.kind, each.file, each.problem, description, rest);
    }
  }

  /// A problem that has not been classified as repairable or not.
  record Finding(Kind kind, @Nullable Path file, String problem) {}

  /// Adds a repairable finding. Returns true if it was repaired.
  boolean mend(Kind kind, @Nullable Path file, String problem, String description, Repair repair) {
    if (!fix) {
      all.add(new Ailment(kind, file, problem, description, "", false));
      return false;
    }
    try {
      repair.run();
      all.add(new Ailment(kind, file, problem, description, "", true));
      return true;
    } catch (IOException | VarveException e) {
      all.add(
          new Ailment(
              kind,
              file,
              problem,
              null,
              "The repair failed (" + description + "): " + e.getMessage(),
              false));
      return false;
    }
  }
}
