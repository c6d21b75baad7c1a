// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.upgrade;

import io.varve.engine.internal.store.metadata.MigrationStep;
import java.util.ArrayList;
import java.util.List;

/// The steps of the migration to pool format 3, in the order in which they run.
public final class MigrationSteps {
  private MigrationSteps() {}

  public static List<MigrationStep> all() {
    List<MigrationStep> steps = new ArrayList<>();
    // First: later steps delete the files of the old server.
    steps.add(new LegacyWrites());
    steps.add(new AttachmentMigration());
    steps.add(new UpkeepFileMigration());
    return steps;
  }
}
