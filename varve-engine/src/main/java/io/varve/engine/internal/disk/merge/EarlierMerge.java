// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.job.JobRun;
import io.varve.engine.internal.access.open.OpenRun;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;

/// The saved progress of an interrupted merge, and whether it is still valid.
///
/// If data was copied down from the top layer and the disk has been written since, the copy is
/// stale and must restart. On a disk that is written daily, a merge that takes more than one night
/// would then never finish. Two rules prevent that:
///
/// - After such an interruption, the frozen layers are merged with each other first.
/// - Once the wasted work reaches the extra cost of merging upwards, the merge goes upwards. Later
///   writes do not invalidate data that was copied up.
final class EarlierMerge {
  private static final String RUN = "run";
  private static final String KEPT = "kept";
  private static final String TOP_FINGERPRINT = "uppermost";
  private static final String WASTED = "in-vain";

  private final Args args;
  private final List<UUID> layers;

  private EarlierMerge(Args args) {
    this.args = args;
    this.layers = args.textOrNull(RUN) == null ? List.of() : args.ids(RUN);
  }

  static EarlierMerge of(JobRun job) {
    return new EarlierMerge(job.args());
  }

  /// The index of the target layer.
  int kept() {
    return (int) args.number(KEPT);
  }

  /// The layers to merge next: the whole range, or only those below its top.
  MergeRange next(PoolDirectory poolDir, MergeRange run) throws IOException {
    List<UUID> beneath = ids(run.gone());
    boolean frozenOnly =
        layers.equals(beneath)
            || (beneath.size() > 1
                && layers.equals(ids(run.rows()))
                && kept() > 0
                && !isUnchanged(poolDir, run.top()));
    return frozenOnly ? run.beneath() : run;
  }

  /// True if the merge can resume at its cursor. An upward merge cannot if another process has the
  /// top layer open, because that process might not see appended data.
  boolean goesOn(PoolDirectory poolDir, OpenRun run) throws IOException {
    return layers.equals(ids(run.rows()))
        && isUnchanged(poolDir, run.top())
        && (kept() > 0 || !run.readElsewhere());
  }

  /// The total bytes wasted if this merge restarts.
  ///
  /// @param done the bytes that the job has copied so far
  long inVain(OpenRun run, long done) {
    return layers.equals(ids(run.rows())) ? inVain() + done - args.number("earlier") : 0;
  }

  /// The bytes wasted by earlier restarts.
  long inVain() {
    return args.textOrNull(WASTED) == null ? 0 : args.number(WASTED);
  }

  /// Adds the state that the next run needs in order to resume.
  static Args saved(Args args, PoolDirectory poolDir, OpenRun run, long wasted) throws IOException {
    return args.withList(RUN, ids(run.rows()))
        .with(KEPT, run.keeper())
        .with(TOP_FINGERPRINT, fingerprint(poolDir, run.top(), run.keeper()))
        .with(WASTED, wasted);
  }

  private boolean isUnchanged(PoolDirectory poolDir, LayerRow top) throws IOException {
    return fingerprint(poolDir, top, kept()).equals(args.textOrNull(TOP_FINGERPRINT));
  }

  /// A fingerprint that detects changes to the top layer between runs. It always includes the
  /// virtual size, because some cursor values are relative to the end of the disk.
  private static String fingerprint(PoolDirectory poolDir, LayerRow top, int kept)
      throws IOException {
    Path file = poolDir.file(top);
    try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
      return kept > 0
          ? layer.size()
              + " "
              + Files.size(file)
              + " "
              + Files.getLastModifiedTime(file).toInstant()
          : String.valueOf(layer.size());
    }
  }

  private static List<UUID> ids(List<LayerRow> rows) {
    return rows.stream().map(LayerRow::id).toList();
  }
}
