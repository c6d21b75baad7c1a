// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

/// Called for every read. It may block to limit the rate, or throw to stop the work.
@FunctionalInterface
public interface Pace {
  void read(long bytes);
}
