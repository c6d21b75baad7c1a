// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.pool;

import io.varve.api.ApiException;
import io.varve.api.pool.IoMode;
import io.varve.api.pool.IoModeSetting;
import io.varve.engine.model.StoreView;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import org.jspecify.annotations.Nullable;

/// Reads and changes the I/O mode of a pool, or of one of its disks.
public final class IoModes {
  private IoModes() {}

  /// @param disk null for the pool
  public static IoModeSetting show(OperationContext context, String pool, @Nullable String disk) {
    var setting = context.internals().diskHost().ioMode(pool, disk);
    return new IoModeSetting(
        Enums.convert(setting.configured(), IoMode.class),
        Enums.convert(setting.effective(), IoMode.class));
  }

  /// Refuses a mode that the pool's file system does not support.
  public static void requireSupported(
      OperationContext context, String pool, @Nullable IoMode mode) {
    StoreView store = mode == IoMode.DIRECT ? context.varve().pools().show(pool).store() : null;
    if (store != null && !store.directIo()) {
      throw ApiException.usage(
          "the file system of pool '%s' (%s) does not support direct I/O"
              .formatted(pool, store.fileSystem()),
          "use `ioMode` buffered, or a pool on another file system");
    }
  }

  /// @param disk null for the pool
  /// @param mode null changes nothing
  public static void set(
      OperationContext context, String pool, @Nullable String disk, @Nullable IoMode mode) {
    if (mode != null) {
      context
          .internals()
          .diskHost()
          .setIoMode(pool, disk, Enums.convert(mode, io.varve.engine.serve.IoMode.class));
    }
  }
}
