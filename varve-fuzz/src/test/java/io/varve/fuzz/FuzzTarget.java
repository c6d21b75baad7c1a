// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import java.io.Closeable;
import java.io.IOException;
import java.util.List;

/// Passes inputs to one parser. For one thread.
public interface FuzzTarget extends Closeable {
  /// Generates the inputs from which fuzzing starts.
  List<Seed> seeds() throws IOException;

  /// Parses one input. The result must not depend on earlier inputs.
  ///
  /// @param trial runs the steps after whose refusal the target continues
  void run(byte[] input, Trial trial) throws IOException;

  @Override
  default void close() throws IOException {}
}
