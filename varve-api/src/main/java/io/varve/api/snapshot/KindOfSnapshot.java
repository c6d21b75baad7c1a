// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;

@Doc("Where a snapshot is stored.")
public enum KindOfSnapshot {
  /// In a file of its own: an external snapshot, in libvirt's terms.
  STORAGE,
  /// Inside the image: an internal snapshot.
  COMPUTE
}
