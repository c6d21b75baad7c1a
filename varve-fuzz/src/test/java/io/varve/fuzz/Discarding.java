// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import io.varve.image.diff.internal.DiffReader;
import java.nio.ByteBuffer;

/// Receives the ranges of a transfer, and checks only that they ascend.
public final class Discarding implements DiffReader.Receiver {
  private long reached;

  @Override
  public void data(long start, ByteBuffer bytes) {
    zero(start, bytes.remaining());
  }

  @Override
  public void zero(long start, long length) {
    if (start < reached || length <= 0) {
      throw new AssertionError(length + " bytes at " + start + " after offset " + reached);
    }
    reached = start + length;
  }
}
