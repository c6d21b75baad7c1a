// SPDX-License-Identifier: Apache-2.0
package io.varve.image;

/// A layer has acknowledged writes in a redo log that this process cannot replay, or must replay
/// first. Nothing was changed. See [io.varve.image.qcow2.RedoLogs].
public final class UnreplayedWritesException extends ImageException {
  private static final long serialVersionUID = 1L;

  public UnreplayedWritesException(String message) {
    super(message);
  }

  public UnreplayedWritesException(String message, Throwable cause) {
    super(message, cause);
  }
}
