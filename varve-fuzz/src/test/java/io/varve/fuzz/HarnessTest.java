// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.internal.store.pool.Problems;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class HarnessTest {
  @TempDir Path directory;

  private interface Parser {
    void parse(Sandbox sandbox) throws IOException;
  }

  private List<Exception> run(Parser parser) throws IOException {
    Targets.Factory factory =
        sandbox ->
            new FuzzTarget() {
              @Override
              public List<Seed> seeds() {
                return List.of();
              }

              @Override
              public void run(byte[] input, Trial trial) throws IOException {
                parser.parse(sandbox);
              }
            };
    try (Harness harness = new Harness(factory, directory)) {
      return harness.run(new byte[0]);
    }
  }

  @Test
  void findsAFileThatNativeCodeOnlyOpened() {
    Parser opening =
        sandbox -> FileStorage.open(sandbox.secret(), FileAccess.READ_ONLY, LockMode.NONE).close();

    assertThatThrownBy(() -> run(opening)).hasMessageContaining("outside/secret");
  }

  @Test
  void findsAFileThatWasCreatedBesideItsDirectory() {
    Parser creating = sandbox -> Files.createFile(sandbox.directory("own").resolve("../new"));

    assertThatThrownBy(() -> run(creating)).hasMessageContaining("access to another file");
  }

  @Test
  void findsAnUncheckedExceptionThatTheEngineWrapped() {
    Parser failing = _ -> Problems.guard(() -> List.of().getFirst());

    assertThatThrownBy(() -> run(failing)).hasMessageContaining("NoSuchElementException");
  }

  @Test
  void takesADeclaredExceptionForARefusal() throws IOException {
    assertThat(run(sandbox -> Files.size(sandbox.directory("own").resolve("missing")))).hasSize(1);
  }
}
