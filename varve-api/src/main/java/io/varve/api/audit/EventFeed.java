// SPDX-License-Identifier: Apache-2.0
package io.varve.api.audit;

import io.varve.api.Streamed;
import java.io.IOException;
import java.util.List;

/// A result that follows the audit log as it grows. Over HTTP it is a stream of server-sent events.
/// Not thread-safe.
public interface EventFeed extends Streamed {
  /// The next records, without waiting. Empty if there are none yet.
  List<AuditRecord> poll() throws IOException;

  /// Where the feed stands: a feed that starts after this ID continues it.
  long cursor();

  /// True if records have been lost since the last call, because they were deleted or damaged.
  boolean takeGap();
}
