// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.internal.store.row.RawRow;
import io.varve.image.storage.FileKey;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// An immutable copy of a log's rows as of one transaction.
///
/// @param format the version in the log's header; 0 if the rows did not come from a log
/// @param file the file that they came from
/// @param end where the next transaction goes
/// @param baseLength the length of the first transaction, which contains all rows of its time
record LogState(
    Tables tables, int format, @Nullable FileKey file, long end, long baseLength, CommitLine last) {
  /// The kind and key of the row that is present until the pool's migration steps have run.
  static final RawRow MIGRATION_PENDING = new RawRow("migration", "pool", null, List.of());

  /// Rows that are not in any log yet.
  static LogState of(Tables tables) {
    return new LogState(tables, 0, null, 0, 0, CommitLine.NONE);
  }

  boolean isCurrentFormat() {
    return format == LogFormat.CURRENT;
  }

  boolean isMigrated() {
    return isCurrentFormat() && tables.raw.get(Tables.RawKey.of(MIGRATION_PENDING)) == null;
  }

  /// True if both contain the same transactions.
  boolean isAt(LogState other) {
    return end == other.end && last.equals(other.last);
  }
}
