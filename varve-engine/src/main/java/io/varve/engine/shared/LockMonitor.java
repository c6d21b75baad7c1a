// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.shared;

import io.varve.engine.DiskAddress;
import java.io.Closeable;
import java.io.IOException;
import java.util.List;

/// Detects that an NFS server has revoked this host's locks. The mount then works again, but every
/// request through a descriptor that was open fails, and the guests cannot recover. Thread-safe.
public interface LockMonitor extends Closeable {
  /// Call it periodically. It blocks while the server does not respond.
  ///
  /// @return the disks that have lost their locks since the last call
  List<DiskAddress> check() throws IOException;

  /// The disks that are still open through such a descriptor. It does no I/O.
  List<DiskAddress> failedDisks();
}
