// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import io.varve.api.Doc;

@Doc("What happened during upkeep.")
public enum UpkeepEventKind {
  /// A snapshot was taken.
  TAKEN,
  /// Nothing had changed since the last snapshot.
  UNCHANGED,
  /// Retention deleted snapshots.
  DELETED,
  /// Expired snapshots were deleted.
  EXPIRED,
  /// Snapshots were replicated.
  COPIED,
  /// No snapshot was taken because the file system is too full.
  FULL,
  /// Something else worth knowing.
  NOTE,
  /// Something that was due did not happen.
  FAILED
}
