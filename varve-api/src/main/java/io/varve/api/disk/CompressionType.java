// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;

@Doc("How the clusters of a qcow2 image are compressed.")
public enum CompressionType {
  /// Readable by every version of QEMU.
  ZLIB,
  /// Much faster; needs QEMU 5.1 or newer.
  ZSTD
}
