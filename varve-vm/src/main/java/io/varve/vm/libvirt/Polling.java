// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import java.io.InterruptedIOException;
import java.time.Duration;

/// Waits between two queries of a domain.
final class Polling {
  private Polling() {}

  static void pause(Duration time) throws InterruptedIOException {
    try {
      Thread.sleep(time);
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting for a domain");
    }
  }
}
