// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import io.varve.api.snapshot.DeletedSnapshot;
import io.varve.api.snapshot.KindOfSnapshot;
import io.varve.api.snapshot.Snapshot;
import io.varve.api.snapshot.TakenSnapshot;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.DeletedView;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.view.Internals;
import io.varve.ops.Enums;
import io.varve.ops.disk.DiskResults;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/// Converts the engine's snapshots to results.
public final class SnapshotResults {
  private SnapshotResults() {}

  public static Snapshot snapshot(SnapshotView view) {
    return new Snapshot(
        view.id(),
        view.id(),
        view.disk(),
        view.name(),
        Enums.convert(view.kind(), KindOfSnapshot.class),
        view.internalId(),
        view.automatic(),
        view.created(),
        view.parent(),
        view.parentKnown(),
        view.current(),
        view.size(),
        view.file().toString(),
        view.clones(),
        view.children(),
        DiskResults.space(view.space()));
  }

  /// Adds to each snapshot the file that its disk writes to now. Reads no layer.
  public static List<TakenSnapshot> taken(
      Varve varve, List<SnapshotView> views, @Nullable Instant expires) {
    List<Path> files =
        Internals.of(varve)
            .diskHost()
            .files(views.stream().map(view -> DiskAddress.parseDisk(view.disk())).toList());
    return IntStream.range(0, views.size())
        .mapToObj(
            i -> new TakenSnapshot(snapshot(views.get(i)), files.get(i).toString(), null, expires))
        .toList();
  }

  static DeletedSnapshot deleted(DeletedView view) {
    return new DeletedSnapshot(
        view.disk(), view.name(), view.created(), view.until(), view.allocatedBytes());
  }
}
