// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/// Runs `dev/test-smtp`.
final class SmtpServer implements AutoCloseable {
  private final Path folder;
  private final Process process;
  final String url;

  /// @param tls from the first byte, instead of STARTTLS
  SmtpServer(Path parent, boolean tls) throws IOException {
    this(parent, tls ? "tls" : "starttls");
  }

  SmtpServer(Path parent, String mode) throws IOException {
    folder = Files.createTempDirectory(parent, "smtp");
    process =
        new ProcessBuilder(
                Checkout.root().resolve("dev/test-smtp").toString(), folder.toString(), mode)
            .redirectError(ProcessBuilder.Redirect.INHERIT)
            .start();
    url =
        (mode.equals("tls") ? "smtps" : "smtp")
            + "://127.0.0.1:"
            + Integer.parseInt(process.inputReader(StandardCharsets.UTF_8).readLine());
    Files.writeString(folder.resolve("password"), "open sesame\n");
  }

  /// The options of a hook that sends mail here.
  String options() {
    return "--mail ops@example.org --mail-server %s --mail-user varve@example.org --mail-password-file %s/password --mail-ca %<s/ca.pem"
        .formatted(url, folder);
  }

  void setDown(boolean down) throws IOException {
    if (down) {
      Files.createFile(folder.resolve("down"));
    } else {
      Files.delete(folder.resolve("down"));
    }
  }

  /// Oldest first.
  List<JsonNode> mails() throws IOException {
    try (Stream<Path> files = Files.list(folder)) {
      return files
          .filter(file -> file.toString().endsWith(".json"))
          .sorted()
          .map(JsonMapper.shared()::readTree)
          .toList();
    }
  }

  List<String> subjects() throws IOException {
    return mails().stream()
        .map(mail -> mail.at("/headers/Subject").asString().replaceFirst("Varve on \\S+: ", ""))
        .toList();
  }

  @Override
  public void close() {
    process.destroy();
  }
}
