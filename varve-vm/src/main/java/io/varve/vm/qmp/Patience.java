// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import java.time.Duration;

/// How long a VM is waited for.
///
/// @param greeting QEMU greets a new client at once, unless it serves another one or waits for a
///   processor
/// @param answer QEMU writes a disk's gathered data to the host's disk within some orders
/// @param agent the guest's agent says that it is there
/// @param frozen from the guest's freeze until its thaw; Windows allows ten seconds
/// @param progress a memory file that does not grow for so long is given up
record Patience(
    Duration greeting, Duration answer, Duration agent, Duration frozen, Duration progress) {
  static final Patience USUAL =
      new Patience(
          Duration.ofSeconds(5),
          Duration.ofSeconds(60),
          Duration.ofSeconds(5),
          Duration.ofSeconds(8),
          Duration.ofSeconds(60));
}
