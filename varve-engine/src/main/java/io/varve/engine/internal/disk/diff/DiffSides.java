// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.diff;

import io.varve.engine.DiskAddress;
import io.varve.engine.DiskMoment;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.disk.snapshot.DiskMoments;
import io.varve.engine.internal.store.pool.Context;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// The two states to compare. Either may be a disk's current state.
///
/// @param from null for an empty disk
record DiffSides(@Nullable DiskMoment from, DiskMoment to, DiffSource source)
    implements AutoCloseable {

  static DiffSides open(
      Context context,
      OperationRunner operations,
      Sources sources,
      DiskMoments moments,
      @Nullable DiskAddress from,
      DiskAddress to)
      throws IOException {
    DiskMoment older = from == null ? null : moments.of(from);
    DiskMoment newer = null;
    try {
      newer = moments.of(to);
      DiskAddress first = older == null ? null : older.address();
      DiffSource source = DiffSource.open(context, operations, sources, first, newer.address());
      boolean fromIsDisk = from != null && from.snapshot() == null;
      return new DiffSides(older, newer, source.asDisks(fromIsDisk, to.snapshot() == null));
    } catch (IOException | RuntimeException e) {
      close(older);
      close(newer);
      throw e;
    }
  }

  private static void close(@Nullable DiskMoment moment) {
    if (moment != null) {
      moment.close();
    }
  }

  @Override
  public void close() throws IOException {
    try {
      source.close();
    } finally {
      close(to);
      close(from);
    }
  }
}
