// SPDX-License-Identifier: Apache-2.0
package io.varve.image.words;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class TextStreamTest {
  private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();
  private final PrintStream out = new TextStream(bytes, true);

  @ParameterizedTest
  @ValueSource(ints = {0, 7, 8, 0x1b, 0x7f, 0x85, 0x9b, 0x61c, 0x200f, 0x2028, 0x202e, 0x2066})
  void everyTextMethodEscapesControls(int code) {
    char control = (char) code;
    out.print(control);
    out.print(new char[] {control});
    out.print(Character.valueOf(control));
    out.append(control).printf("%s", control).println(control);
    assertThat(bytes.toString(UTF_8)).isEqualTo("\\u%04x".formatted(code).repeat(6) + "\n");
  }

  @Test
  void printlnPrintsOneLine() {
    out.println("a\nb\rc\td");
    out.print("e\nf");
    assertThat(bytes.toString(UTF_8)).isEqualTo("a\\nb\\rc\td\ne\nf");
  }

  @Test
  void stylesBytesAndOrdinaryTextPass() {
    out.print(TextStream.style(1) + "größe 日本 😀 \\ \033[1m");
    out.write('\r');
    assertThat(bytes.toString(UTF_8)).isEqualTo("\033[1mgröße 日本 😀 \\ \\u001b[1m\r");
  }
}
