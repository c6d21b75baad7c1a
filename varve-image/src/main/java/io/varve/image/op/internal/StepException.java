// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import java.io.IOException;
import java.util.Objects;

/// Adds the step, disk and offset to the failure of a long operation.
public final class StepException extends IOException {
  private static final long serialVersionUID = 1L;

  private final Step step;
  private final int side;
  private final long offset;

  /// The step that failed.
  public enum Step {
    /// A block status query.
    STATUS,
    READ,
    WRITE
  }

  /// @param side which of several disks, from 0
  /// @param offset guest offset of the step, bytes
  public StepException(Step step, int side, long offset, IOException cause) {
    super(cause.getMessage(), cause);
    this.step = step;
    this.side = side;
    this.offset = offset;
  }

  public Step step() {
    return step;
  }

  public int side() {
    return side;
  }

  public long offset() {
    return offset;
  }

  /// Why the step failed.
  public IOException reason() {
    return (IOException) Objects.requireNonNull(getCause());
  }
}
