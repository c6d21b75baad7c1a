// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import java.io.IOException;

/// A metadata log is not as Varve wrote it.
final class DamagedLogException extends IOException {
  private static final long serialVersionUID = 1L;

  DamagedLogException(String message) {
    super(message);
  }

  DamagedLogException(String message, Throwable cause) {
    super(message, cause);
  }
}
