// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.data;

import io.varve.api.data.AppliedChanges;
import io.varve.api.data.ApplyChanges;
import io.varve.api.data.ApplyPreview;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.Varve;
import io.varve.engine.model.ApplyOutcome;
import io.varve.engine.model.ApplySpec;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.PoolKind;
import io.varve.engine.view.Internals;
import io.varve.engine.view.OwnJobs;
import io.varve.ops.BitmapWarnings;
import io.varve.ops.OperationContext;
import io.varve.ops.disk.Target;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Applies diff streams to disks.
final class StreamApply {
  private static final int BUFFER = 1 << 16;

  private StreamApply() {}

  static ApplyPreview preview(ApplyChanges request, OperationContext context) {
    DiskAddress target = Target.orExisting(context, request.pool(), request.disk()).address();
    bitmaps(request, context.varve(), target).report(context);
    return new ApplyPreview(
        target.toString(),
        request.discard() && request.keepAs() == null && isChanged(context.varve(), target));
  }

  /// External storage refuses a stream while the image has bitmaps.
  private static BitmapWarnings bitmaps(ApplyChanges request, Varve varve, DiskAddress target) {
    try {
      DiskView disk = varve.disks().show(target);
      return request.stay() || disk.poolKind() != PoolKind.VIRTUAL
          ? BitmapWarnings.NONE
          : BitmapWarnings.of("applying the stream invalidates", List.of(disk));
    } catch (NotFoundException _) {
      // A full stream creates the disk.
      return BitmapWarnings.NONE;
    }
  }

  private static boolean isChanged(Varve varve, DiskAddress target) {
    try {
      varve.disks().finish(target);
      return varve.disks().show(target).changedSince();
    } catch (NotFoundException _) {
      // A full stream creates the disk.
      return false;
    }
  }

  static AppliedChanges apply(ApplyChanges request, OperationContext context) throws IOException {
    Target target = Target.orExisting(context, request.pool(), request.disk());
    ApplySpec spec =
        new ApplySpec(
            request.as(),
            request.keepAs(),
            request.discard(),
            request.stay(),
            baseName(request.base(), target.address()));
    Varve varve = context.varve();
    BitmapWarnings bitmaps = bitmaps(request, varve, target.address());
    OwnJobs.Queued<ApplyOutcome> queued;
    try (InputStream in =
        request.file() != null
            ? Files.newInputStream(Path.of(request.file()))
            : context.input(
                "copy the stream to the server and give its path, or use varve replica send")) {
      InputStream buffered = new BufferedInputStream(in, BUFFER);
      queued =
          Internals.of(varve)
              .ownJobs()
              .collect(() -> varve.diffs().apply(target.address(), buffered, spec));
    }
    ApplyOutcome outcome = queued.result();
    if (outcome.moved()) {
      bitmaps.report(context);
    }
    return new AppliedChanges(
        outcome.snapshot(),
        outcome.already(),
        outcome.moved(),
        outcome.verified(),
        outcome.totals().ranges(),
        outcome.totals().dataBytes(),
        outcome.totals().zeroBytes(),
        queued.jobs());
  }

  /// Accepts `DISK@SNAP` as well as `SNAP`.
  private static @Nullable String baseName(@Nullable String base, DiskAddress target) {
    if (base == null) {
      return null;
    }
    int at = base.indexOf('@');
    boolean own =
        at >= 0 && List.of("", target.disk(), target.toString()).contains(base.substring(0, at));
    return own ? base.substring(at + 1) : base;
  }
}
