// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.api;

import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// Gives each test a server.
@Timeout(180)
abstract class ApiTest {
  @TempDir(factory = MemoryFolder.class)
  Path folder;

  ApiBed bed;

  @BeforeEach
  void startServer() throws IOException {
    bed = new ApiBed(folder);
  }

  @AfterEach
  void stopServer() throws IOException {
    bed.close();
  }
}
