// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

/// A blob and its place in a pack.
///
/// @param tree it is a tree blob; a data blob with the same id is another blob
/// @param length in the pack
/// @param plainLength before compression; 0 if it is not compressed
public record Blob(Id id, boolean tree, Id pack, long offset, int length, int plainLength) {
  public long end() {
    return offset + length;
  }

  /// The length of its content.
  public int size() {
    return plainLength == 0 ? length - Key.OVERHEAD : plainLength;
  }
}
