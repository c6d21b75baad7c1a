// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.shared.StoreContract;
import io.varve.engine.shared.StoreContract.Step;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The probe, with a partner that sees the same directory or only a copy of it.
class StoreContractTest {

  @TempDir Path pool;
  @TempDir Path other;

  private static List<String> step(Path folder, UUID probe, Step step) {
    try {
      return StoreContract.step(folder, probe, step);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// Stands for a client's cache: the files as they are now, with locks of their own.
  private void cache() {
    try (Stream<Path> files = Files.walk(pool)) {
      for (Path file : files.skip(1).toList()) {
        Files.copy(file, other.resolve(pool.relativize(file)));
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private List<String> probe(StoreContract.Partner partner) throws IOException {
    List<String> broken = StoreContract.probe(pool, UUID.randomUUID(), partner);
    assertThat(pool).isEmptyDirectory();
    return broken;
  }

  @Test
  void oneFileSystemPasses() throws IOException {
    assertThat(probe((id, step) -> step(pool, id, step))).isEmpty();
  }

  @Test
  void anotherDirectoryFails() throws IOException {
    assertThat(probe((id, step) -> step(other, id, step)))
        .singleElement()
        .asString()
        .contains("copy");
  }

  @Test
  void localLocksFail() throws IOException {
    assertThat(
            probe((id, step) -> {
              cache();
              return step(other, id, step);
            }))
        .containsExactly("a lock of one host does not exclude the other");
  }

  @Test
  void cachedNamesAndContentsFail() throws IOException {
    assertThat(
            probe((id, step) -> {
              if (step == Step.OBSERVE) {
                cache();
              }
              return step(step == Step.OBSERVE ? pool : other, id, step);
            }))
        .hasSize(2)
        .allMatch(each -> each.contains("outdated"));
  }

  @Test
  void aRenameThatFailsForAnotherReasonProvesNothing() {
    StoreContract.Partner partner =
        (id, step) -> {
          List<String> broken = step(pool, id, step);
          if (step == Step.CHANGE) {
            assertThatCode(() -> Files.createFile(pool.resolve(".varve-probe-" + id + "/removed")))
                .doesNotThrowAnyException();
          }
          return broken;
        };
    assertThatThrownBy(() -> probe(partner)).hasMessageContaining("Not a directory");
  }

  @Test
  void changesThatDoNotComeBackFail() throws IOException {
    assertThat(probe((_, _) -> List.of()))
        .anyMatch(each -> each.contains("outdated"))
        .anyMatch(each -> each.contains("rename"));
  }
}
