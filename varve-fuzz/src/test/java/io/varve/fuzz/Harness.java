// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/// A target in its sandbox, with the checks that apply to every input.
final class Harness implements Closeable {
  private final Sandbox sandbox;
  private final FuzzTarget target;

  /// @param directory an empty one
  Harness(Targets.Factory factory, Path directory) throws IOException {
    sandbox = new Sandbox(directory);
    target = factory.create(sandbox);
  }

  List<Seed> seeds() throws IOException {
    return target.seeds();
  }

  /// Returns the refusals. Any exception or error is a finding.
  List<Exception> run(byte[] input) {
    Trial trial = new Trial();
    trial.attempt(() -> target.run(input.clone(), trial));
    sandbox.requireNoEscape();
    return trial.refusals();
  }

  @Override
  public void close() throws IOException {
    try (sandbox) {
      target.close();
    }
  }
}
