// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class TextFileTest {
  @TempDir Path folder;

  @ParameterizedTest
  @ValueSource(strings = {"UTF-8", "UTF-16LE", "UTF-16BE"})
  void readsAPasswordThatWindowsSaved(String encoding) throws IOException {
    Path file = Files.writeString(folder.resolve("a"), "\uFEFFBüro\r\n", Charset.forName(encoding));

    assertThat(TextFile.password(file)).isEqualTo("Büro");
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "a", "ab", "Büro\n"})
  void readsUtf8Unchanged(String text) throws IOException {
    assertThat(TextFile.read(Files.writeString(folder.resolve("a"), text))).isEqualTo(text);
  }

  @Test
  void namesWhatItCannotRead() throws IOException {
    Path western = Files.writeString(folder.resolve("a"), "Büro", ISO_8859_1);
    Path large = Files.write(folder.resolve("b"), new byte[1 << 20]);

    assertThatThrownBy(() -> TextFile.read(western)).hasMessageContaining("is not UTF-8");
    assertThatThrownBy(() -> TextFile.read(large)).hasMessageContaining("larger than 512 KiB");
    assertThatThrownBy(() -> TextFile.read(folder)).hasMessageContaining("is a directory");
  }
}
