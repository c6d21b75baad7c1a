// SPDX-License-Identifier: Apache-2.0
package io.varve.image.diff.internal;

import java.io.IOException;

/// The input is not a diff stream, or is damaged, truncated or of an unknown version. None of its
/// content can be trusted. The message gives the position, and the expected and actual values.
public final class DiffStreamException extends IOException {
  private static final long serialVersionUID = 1L;

  public DiffStreamException(String message) {
    super(message);
  }
}
