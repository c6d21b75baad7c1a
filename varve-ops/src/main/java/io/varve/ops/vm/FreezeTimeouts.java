// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.ApiException;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotSpec.Quiescing;
import io.varve.ops.Fields;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/// Parses the `freezeTimeout` field of a request.
public final class FreezeTimeouts {
  private FreezeTimeouts() {}

  /// Adds the fields `quiesce` and `freezeTimeout` of a snapshot request.
  static VmSnapshotSpec apply(
      VmSnapshotSpec spec, @Nullable Boolean quiesce, @Nullable String timeout) {
    Quiescing mode =
        quiesce == null ? Quiescing.AUTO : quiesce ? Quiescing.ALWAYS : Quiescing.NEVER;
    return spec.withQuiescing(mode, parse(timeout, quiesce == null ? !spec.memory() : quiesce));
  }

  /// Null if the field was not given.
  public static @Nullable Duration parse(@Nullable String text, boolean quiesce) {
    Duration timeout = Fields.duration("freezeTimeout", text);
    if (timeout != null && !quiesce) {
      throw ApiException.usage("`freezeTimeout` requires `quiesce`", "add `quiesce`");
    }
    try {
      return new VmSnapshotSpec(quiesce, false, timeout).freezeTimeout();
    } catch (IllegalArgumentException e) {
      throw ApiException.usage(String.valueOf(e.getMessage()), "write: `freezeTimeout` 2min");
    }
  }
}
