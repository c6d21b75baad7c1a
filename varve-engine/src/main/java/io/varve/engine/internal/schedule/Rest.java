// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.schedule;

import io.varve.engine.DiskAddress;
import io.varve.engine.internal.EngineServices;

/// Disks at rest.
public final class Rest {
  private Rest() {}

  /// True if a further snapshot would be the last one again. Of a disk that is in use its VM may
  /// have changes that no file shows yet.
  public static boolean isUnchanged(EngineServices services, DiskAddress disk) {
    return services.disks().isUnchanged(disk);
  }
}
