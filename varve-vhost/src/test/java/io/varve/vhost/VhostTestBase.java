// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.testkit.vhost.VhostFrontEnd;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;

/// Gives each test a [VhostBed], and checks afterwards that nothing has leaked.
abstract class VhostTestBase {
  VhostBed bed;
  FakeDevice device;
  private long resources;

  @BeforeEach
  void startServer(@TempDir Path folder) throws IOException {
    resources = VhostBed.resources();
    bed = new VhostBed(folder);
    device = bed.device;
  }

  @AfterEach
  void stopServer() throws IOException {
    bed.close();
    VhostBed.await(() -> VhostBed.resources() <= resources);
  }

  VhostFrontEnd start(VhostFrontEnd.Option... options) throws IOException {
    return VhostFrontEnd.start(bed.socket, options);
  }
}
