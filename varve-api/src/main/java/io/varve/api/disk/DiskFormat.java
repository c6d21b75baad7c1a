// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;

@Doc("The image format of a disk's active layer.")
public enum DiskFormat {
  /// QEMU's copy-on-write format.
  QCOW2,
  /// A plain image.
  RAW
}
