// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.bitmap;

import java.io.IOException;

/// The bitmaps of an image could not be written when it was closed. On disk they are marked as in
/// use, so that no program relies on them.
public final class LostBitmapsException extends IOException {
  private static final long serialVersionUID = 1L;

  private final String step;

  public LostBitmapsException(String file, String step, IOException cause) {
    super(file + ": " + step, cause);
    this.step = step;
  }

  /// The failed step, in QEMU's wording.
  public String step() {
    return step;
  }
}
