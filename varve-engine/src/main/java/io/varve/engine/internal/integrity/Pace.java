// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.integrity;

/// Is told about every read. It may wait, or throw to stop the work.
@FunctionalInterface
public interface Pace {
  void read(long bytes);
}
