// SPDX-License-Identifier: Apache-2.0
package io.varve.image.device;

import org.jspecify.annotations.Nullable;

/// Lets a device continue one request in the kernel. A wrapper passes it on to its device.
public final class AsyncIo {
  private @Nullable Runnable onSuccess;

  AsyncIo() {}

  /// Adds an action for the end of a request that was [Attempt#STARTED]. It must not block. If the
  /// request does not succeed in the kernel, the queue repeats it with the blocking call instead.
  public void onSuccess(Runnable action) {
    Runnable earlier = onSuccess;
    onSuccess =
        earlier == null
            ? action
            : () -> {
              earlier.run();
              action.run();
            };
  }
}
