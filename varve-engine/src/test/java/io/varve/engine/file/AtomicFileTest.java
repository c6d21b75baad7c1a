// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.file;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AtomicFileTest {
  @TempDir Path folder;

  @Test
  void aFailedWriteLeavesTheOldContentAndNoTemporaryFile() throws IOException {
    Path file = folder.resolve("record");
    for (AtomicFile atomic : List.of(AtomicFile.of(file), AtomicFile.singleWriter(file))) {
      atomic.write("");
      atomic.write("old");
      AtomicFile failing =
          atomic.preparedBy(_ -> {
            throw new IOException("full");
          });

      assertThatThrownBy(() -> failing.write("new")).hasMessage("full");

      assertThat(file).hasContent("old");
      assertThat(folder.toFile().list()).containsExactly("record");
    }
  }

  @Test
  void createRefusesAnExistingFile() throws IOException {
    AtomicFile file = AtomicFile.of(folder.resolve("record"));
    file.create("first");

    assertThatThrownBy(() -> file.create("second")).isInstanceOf(FileAlreadyExistsException.class);

    assertThat(folder.resolve("record")).hasContent("first");
    assertThat(folder.toFile().list()).containsExactly("record");
  }

  @Test
  void deleteCanBeRepeated() throws IOException {
    AtomicFile file = AtomicFile.of(folder.resolve("a/b/record"));
    assertThat(file.delete()).isFalse();
    AtomicFile.createFolder(folder.resolve("a/b"));
    file.write("text");

    assertThat(file.delete()).isTrue();
    assertThat(file.delete()).isFalse();
  }
}
