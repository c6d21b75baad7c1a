// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.tests.Checkout;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.Map;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Runs the guide's script for mail against an SMTP server on loopback.
class MailRecipeIT {
  @Test
  void aFindingArrivesByMail(@TempDir Path folder) throws Exception {
    Matcher recipe =
        Pattern.compile("(?s)```bash\n(.*?)```")
            .matcher(Files.readString(Checkout.root().resolve("docs/guide/hooks.md")));
    assertThat(recipe.find()).isTrue();
    assertThat(recipe.group(1)).contains("smtp://localhost");
    try (ServerSocket server = new ServerSocket(0, 1, InetAddress.ofLiteral("127.0.0.1"))) {
      FutureTask<String> session = new FutureTask<>(() -> receive(server));
      Thread.ofVirtual().start(session);
      Path script =
          Files.writeString(
              folder.resolve("mail"),
              recipe.group(1).replace("localhost", "127.0.0.1:" + server.getLocalPort()));
      Cli cli = new Cli(folder.resolve("home"), Map.of(), InstantSource.system());
      cli.ok("pool", "create", "main", folder + "/main");
      cli.ok(
          "hook", "set", "mail", "--on", "failure", "--command", "no_proxy=127.0.0.1 sh " + script);
      Files.move(folder.resolve("main"), folder.resolve("unplugged"));

      assertThat(cli.run("upkeep").out()).doesNotContain("hook 'mail'");

      assertThat(session.get(1, TimeUnit.MINUTES))
          .contains("RCPT TO:<admin@example.org>", folder + "/main")
          .containsPattern("Subject: Varve on \\S+: failure\n\nmain: ");
    }
  }

  private static String receive(ServerSocket server) throws IOException {
    try (Socket client = server.accept()) {
      BufferedReader in =
          new BufferedReader(
              new InputStreamReader(client.getInputStream(), StandardCharsets.UTF_8));
      PrintStream out = new PrintStream(client.getOutputStream(), true, StandardCharsets.UTF_8);
      StringBuilder received = new StringBuilder();
      boolean inData = false;
      out.print("220 test\r\n");
      for (String line = in.readLine(); line != null; line = in.readLine()) {
        received.append(line).append('\n');
        if (!inData || line.equals(".")) {
          inData = line.equals("DATA");
          out.print(inData ? "354 continue\r\n" : "250 ok\r\n");
        }
      }
      return received.toString();
    }
  }
}
