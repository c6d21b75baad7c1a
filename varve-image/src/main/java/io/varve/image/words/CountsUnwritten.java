// SPDX-License-Identifier: Apache-2.0
package io.varve.image.words;

/// Suppressed by a failure to close an image whose L2 tables were written. QEMU's tools have other
/// words for that.
public final class CountsUnwritten extends Exception {
  private static final long serialVersionUID = 1L;

  public CountsUnwritten() {
    super("the refcounts alone were not written");
  }
}
