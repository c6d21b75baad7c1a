// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import io.varve.engine.catalog.IntentRow;
import java.util.UUID;

/// A journal entry, with its decoded arguments.
public record Intent(IntentRow row, Args args) {
  static Intent of(IntentRow row) {
    return new Intent(row, Args.decode(row.args()));
  }

  public UUID id() {
    return row.id();
  }

  public UUID family() {
    return row.family();
  }
}
