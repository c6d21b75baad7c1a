// SPDX-License-Identifier: Apache-2.0
package io.varve.image.device;

import io.varve.ffi.IoVector;
import io.varve.image.chain.io.ReadPlan;
import io.varve.image.storage.io.PendingWrite;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Lets a device continue one request in the kernel. A wrapper passes it on to its device.
public final class AsyncIo {
  /// How the caller can handle a request that is not complete on return.
  enum Use {
    /// Nothing.
    NONE,

    /// Submit a read, or pass a write to the [RingWriter].
    QUEUE,

    /// Submit a write. The caller is the [RingWriter].
    RING
  }

  static final AsyncIo NONE = new AsyncIo(Use.NONE);

  /// The unfinished part of a read.
  ///
  /// @param transfers the number of missing parts of the plan
  record Read(ReadPlan plan, IoVector target, int transfers) {}

  private final Use use;
  private @Nullable PendingWrite write;
  private boolean wantsRing;
  private @Nullable Read read;
  private List<Runnable> onSuccess = List.of();

  AsyncIo(Use use) {
    this.use = use;
  }

  /// Adds an action for the end of a request that was [Attempt#STARTED]. It must not block. If the
  /// request does not succeed in the kernel, the queue repeats it with the blocking call instead.
  public void onSuccess(Runnable action) {
    onSuccess = new ArrayList<>(onSuccess);
    onSuccess.add(action);
  }

  Attempt start(ReadPlan plan, IoVector target, int transfers) {
    if (use != Use.QUEUE || !plan.canSubmit(target)) {
      return Attempt.WOULD_BLOCK;
    }
    target.requireWritable();
    read = new Read(plan, target, transfers);
    return Attempt.STARTED;
  }

  @Nullable Read read() {
    return read;
  }

  Attempt startWrite(PendingWrite.Preparation preparation) throws IOException {
    if (use == Use.QUEUE) {
      wantsRing = true;
    } else if (use == Use.RING) {
      write = preparation.run();
    }
    return write == null ? Attempt.WOULD_BLOCK : Attempt.STARTED;
  }

  boolean isOnRing() {
    return use == Use.RING;
  }

  boolean wantsRing() {
    return wantsRing;
  }

  @Nullable PendingWrite write() {
    return write;
  }

  void onWriteEnd(Runnable action) {
    Objects.requireNonNull(write).onEnd(action);
  }

  void succeeded() {
    onSuccess.forEach(Runnable::run);
  }
}
