// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.diff;

import io.varve.engine.Diffs;
import io.varve.engine.DiskAddress;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.disk.snapshot.DiskMoments;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.model.ApplyOutcome;
import io.varve.engine.model.ApplySpec;
import io.varve.engine.model.DiffSpec;
import io.varve.engine.model.DiffView;
import io.varve.engine.text.Names;
import io.varve.image.diff.DiffTotals;
import io.varve.image.diff.RangeSink;
import io.varve.image.diff.internal.DiffHeader;
import io.varve.image.diff.internal.DiffOp;
import io.varve.image.diff.internal.DiffSender;
import io.varve.image.diff.internal.DifferentBytes;
import io.varve.image.diff.internal.DiskDigest;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import org.jspecify.annotations.Nullable;

/// Differences between states of disks.
public record DiffsImpl(
    Context context,
    OperationRunner operations,
    Sources sources,
    DiskMoments moments,
    StreamDependencies streams)
    implements Diffs {

  @Override
  public DiffView ranges(
      @Nullable DiskAddress from, DiskAddress to, boolean byContent, RangeSink sink) {
    try (DiffSides sides = DiffSides.open(context, operations, sources, moments, from, to)) {
      DiffSource source = sides.source();
      if (from != null) {
        source.requireUnmodified(context);
      }
      long[] sums = new long[3];
      RangeSink counted =
          (start, length, zero) -> {
            sums[0]++;
            sums[zero ? 2 : 1] += length;
            sink.range(start, length, zero);
          };
      if (byContent) {
        DifferentBytes.ranges(source.sides(), counted);
      } else {
        DiffOp.ranges(source.sides(), counted);
      }
      return view(source, new DiffTotals(sums[0], sums[1], sums[2]));
    } catch (IOException e) {
      throw Problems.of(e);
    }
  }

  @Override
  public DiffView send(
      @Nullable DiskAddress from, DiskAddress to, DiffSpec spec, OutputStream out) {
    try (DiffSides sides = DiffSides.open(context, operations, sources, moments, from, to)) {
      DiffSource source = sides.source();
      source.requireUnmodified(context);
      source.requireUndamaged(context);
      source.verify(context);
      DiffTotals totals =
          DiffSender.send(
              source.sides(),
              header(source, spec),
              spec.byContent() && source.sides().forced().isEmpty(),
              out,
              context.progress("send"),
              context.progress("checksum"));
      return view(source, totals);
    } catch (IOException e) {
      throw Problems.of(e);
    }
  }

  private DiffHeader header(DiffSource source, DiffSpec spec) throws IOException {
    DiffSource.State from = source.from();
    DiffSource.State to = source.to();
    byte[] base =
        from != null && spec.baseDigest()
            ? DiskDigest.of(from.opened().chain(), context.progress("checksum of base"))
            : null;
    return new DiffHeader(
        from == null ? 0 : from.size(),
        to.size(),
        from != null,
        from == null ? null : from.id(),
        // A disk keeps changing, so the state that is sent gets a new ID.
        to.id() == null ? context.newId() : to.id(),
        base,
        spec.resultDigest(),
        to.id() == null ? context.now() : to.createdMillis(),
        DiffOp.total(source.sides()),
        to.found().disk().name(),
        from == null ? "" : snapshot(from.address()),
        snapshot(to.address()));
  }

  private static String snapshot(String address) {
    int at = address.indexOf('@');
    String name = at < 0 ? "" : address.substring(at + 1);
    // QEMU allows names that Varve does not. The receiver must then supply one.
    return Names.isValid(name) ? name : "";
  }

  private static DiffView view(DiffSource source, DiffTotals totals) {
    DiffSource.State from = source.from();
    return new DiffView(
        from == null ? null : from.address(),
        source.to().address(),
        from == null ? 0 : from.size(),
        source.to().size(),
        totals);
  }

  @Override
  public ApplyOutcome apply(DiskAddress target, InputStream in, ApplySpec spec) {
    return Problems.guard(() -> new ApplyStream(streams, target, spec).run(in));
  }
}
