// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import org.jspecify.annotations.Nullable;

/// A stored value is missing or cannot be parsed. [Problems] reports it as damage, whereas any
/// other [IllegalArgumentException] blames the request.
public final class MalformedValueException extends IllegalArgumentException {
  private static final long serialVersionUID = 1L;

  public MalformedValueException(String message, @Nullable Throwable cause) {
    super(message, cause);
  }
}
