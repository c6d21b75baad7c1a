// SPDX-License-Identifier: Apache-2.0
package io.varve.server.client;

import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.EngineConfig;
import io.varve.engine.NotFoundException;
import io.varve.engine.Varve;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.serve.ExportControl;
import io.varve.engine.view.Internals;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RemoteExportsTest {
  @TempDir Path folder;

  @Test
  void aServerThatWasKilledIsCalledOff() {
    try (Varve varve = Varve.open(EngineConfig.of(folder, new MemoryCatalog()))) {
      Internals.of(varve).diskHost().announce("serve:" + folder.resolve("varve-api.sock"));
      ExportControl server = Internals.of(varve).diskHost().exports();
      assertThatExceptionOfType(NotFoundException.class)
          .isThrownBy(() -> server.attach("shop"))
          .withMessageContaining("no server is running")
          .withMessageContaining("varve serve");
    }
  }
}
