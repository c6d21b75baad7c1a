// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain;

import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;

/// Lets something else happen in the midst of an operation: right after it has read from this file.
public final class InterruptedStorage extends ForwardingStorage {
  private Step next = () -> {};

  /// What happens.
  @FunctionalInterface
  public interface Step {
    void run() throws IOException;
  }

  public InterruptedStorage(Storage inner) {
    super(inner);
  }

  /// Runs something once.
  public void afterNextRead(Step step) {
    next = step;
  }

  @Override
  public void read(long position, ByteBuffer dst) throws IOException {
    super.read(position, dst);
    Step step = next;
    next = () -> {};
    step.run();
  }
}
