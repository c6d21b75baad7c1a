// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;

@Doc("What became of a deleted disk or snapshot.")
public enum DeletionOutcome {
  /// Its file was deleted.
  REMOVED,
  /// Its data was merged with the only layer that read it.
  MERGED,
  /// A job will merge its data.
  QUEUED,
  /// Its file is kept while other layers depend on it, or until a postponed merge.
  RETIRED,
  /// It is recoverable until its grace period ends.
  WAITING,
  /// A compute snapshot: its clusters were freed inside the image.
  FREED_IN_FILE
}
