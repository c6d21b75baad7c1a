// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

/// The blobs that a [BlobWriter] need not store. Thread-safe.
public interface KnownBlobs {
  boolean contains(Id id, boolean tree);

  /// Records a blob whose pack has been uploaded.
  void add(Blob blob);
}
