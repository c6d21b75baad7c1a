// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;
import java.util.zip.GZIPInputStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The recordings contain no private key, API token or join token.
@Tag("slow")
@Tag("essential")
class ReleasedSecretsTest {
  private static final Pattern SECRET = Pattern.compile("PRIVATE KEY|" + HttpReplay.TOKEN);

  @Test
  void recordingsContainNoSecret() throws IOException {
    for (Path file : Released.files("*")) {
      try (InputStream stored = Files.newInputStream(file);
          InputStream in = file.toString().endsWith(".gz") ? new GZIPInputStream(stored) : stored) {
        assertThat(SECRET.matcher(new String(in.readAllBytes(), ISO_8859_1)).find())
            .as("a secret in %s", file)
            .isFalse();
      }
    }
  }
}
