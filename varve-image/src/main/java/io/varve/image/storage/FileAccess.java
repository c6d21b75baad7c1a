// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

/// The access mode of a file.
public enum FileAccess {
  READ_ONLY,
  READ_WRITE
}
