// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.service;

import io.varve.engine.internal.legacy.LegacyWrites;
import io.varve.engine.internal.metadata.MigrationStep;
import io.varve.engine.internal.upgrade.UpkeepFileMigration;
import java.util.ArrayList;
import java.util.List;

/// The steps of the migration to pool format 3, in the order in which they run.
final class MigrationSteps {
  private MigrationSteps() {}

  static List<MigrationStep> all() {
    List<MigrationStep> steps = new ArrayList<>();
    // First: later steps delete the files of the old server.
    steps.add(new LegacyWrites());
    steps.add(new AttachmentMigration());
    steps.add(new UpkeepFileMigration());
    return steps;
  }
}
