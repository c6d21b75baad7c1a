// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.image.device.BlockDevice;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/// What all queues of a connection share for its whole life. Thread-safe.
///
/// @param waiting the number of requests that are waiting for the device, in all queues
record Session(
    BlockDevice device,
    String serial,
    Connection connection,
    Consumer<String> log,
    AtomicInteger waiting) {
  Session(VhostExport.Opened opened, Connection connection, Consumer<String> log) {
    this(opened.device(), opened.serial(), connection, log, new AtomicInteger());
  }
}
