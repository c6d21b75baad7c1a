// SPDX-License-Identifier: Apache-2.0
package io.varve.image.device;

import io.varve.ffi.IoVector;
import io.varve.image.chain.io.ReadPlan;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Lets a device continue one request in the kernel. A wrapper passes it on to its device.
public final class AsyncIo {
  /// For a request that must be complete on return.
  static final AsyncIo NONE = new AsyncIo(false);

  /// What is left of a read.
  ///
  /// @param transfers the number of missing parts of the plan
  record Read(ReadPlan plan, IoVector target, int transfers) {}

  private final boolean available;
  private @Nullable Read read;
  private List<Runnable> onSuccess = List.of();

  AsyncIo(boolean available) {
    this.available = available;
  }

  /// Adds an action for the end of a request that was [Attempt#STARTED]. It must not block. If the
  /// request does not succeed in the kernel, the queue repeats it with the blocking call instead.
  public void onSuccess(Runnable action) {
    onSuccess = new ArrayList<>(onSuccess);
    onSuccess.add(action);
  }

  Attempt start(ReadPlan plan, IoVector target, int transfers) {
    if (!available || !plan.canSubmit(target)) {
      return Attempt.WOULD_BLOCK;
    }
    target.requireWritable();
    read = new Read(plan, target, transfers);
    return Attempt.STARTED;
  }

  @Nullable Read read() {
    return read;
  }

  void succeeded() {
    onSuccess.forEach(Runnable::run);
  }
}
