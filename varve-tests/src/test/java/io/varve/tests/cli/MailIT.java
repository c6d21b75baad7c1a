// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Reports and alerts, read from a mail server that requires TLS and a login.
class MailIT {
  @TempDir Path folder;
  private volatile Instant now =
      LocalDate.now(ZoneId.systemDefault())
          .atTime(12, 0)
          .atZone(ZoneId.systemDefault())
          .toInstant();
  private Cli cli;

  private Cli.Result run(String command) {
    return cli.run(command.split(" "));
  }

  private String ok(String command) {
    return cli.ok(command.split(" ")).out();
  }

  private int upkeepIn(int minutes) {
    now = now.plus(Duration.ofMinutes(minutes));
    return run("upkeep").code();
  }

  private void change(String disk) {
    ok(
        "disk write %s 0 --pattern 0x%02x --length 1M"
            .formatted(disk, 1 + now.getEpochSecond() / 60 % 251));
  }

  @BeforeEach
  void schedule() {
    cli = new Cli(folder.resolve("home"), Map.of(), () -> now);
    ok("pool create main " + folder.resolve("main"));
    ok("disk create main/web 8M");
    ok("schedule set main/web --keep 7d --at 02:00 --stop-at 100");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void theLoginGoesOnlyToAServerThatIsTrusted(boolean tls) throws IOException {
    try (SmtpServer server = new SmtpServer(folder, tls)) {
      String set = "hook set mail --on failure " + server.options();
      ok(set.replaceFirst(" --mail-ca .*", ""));
      assertThat(run("hook test mail").err()).contains("certificate is not trusted");
      assertThat(ok("status")).contains("nobody would be notified", "varve hook test mail");
      ok(set.replace("127.0.0.1", "localhost"));
      assertThat(run("hook test mail").code()).isEqualTo(1);
      ok(set.replace("varve@", "other@"));
      assertThat(run("hook test mail").err()).contains("login was refused");
      assertThat(server.mails()).isEmpty();

      String withoutPassword = set.replaceFirst(" --mail-password-file \\S+", "");
      assertThat(run(withoutPassword).err()).contains("needs a password");
      ok(set);
      cli.ok(
          Stream.concat(
                  Stream.of(withoutPassword.split(" ")),
                  Stream.of("--mail-from", "Büro <vm@example.org>"))
              .toArray(String[]::new));
      ok("hook test mail");
      assertThat(server.mails())
          .singleElement()
          .satisfies(mail ->
              assertThat(mail.at("/headers/From").asString()).isEqualTo("Büro <vm@example.org>"));
      assertThat(ok("status")).doesNotContain("nobody");
      assertThat(ok("hook list --json") + ok("audit --json")).doesNotContain("sesame");
      assertThat(
              PosixFilePermissions.toString(
                  Files.getPosixFilePermissions(folder.resolve("home/hooks/mail.json"))))
          .isEqualTo("rw-------");
    }
  }

  @Test
  void aSelfSignedRelayDeliversOnceToTheAddressesThatItAccepts() throws IOException {
    try (SmtpServer server = new SmtpServer(folder, "relay")) {
      ok(
          "hook set mail --on report --mail ops@example.org --mail left@example.org --mail-server "
              + server.url);

      now = now.plus(Duration.ofMinutes(1));
      Cli.Result upkeep = run("upkeep");
      upkeepIn(15);

      assertThat(upkeep.code()).isEqualTo(1);
      assertThat(upkeep.out() + upkeep.err()).contains("refused left@example.org");
      assertThat(server.subjects()).containsExactly("1 snapshotted");
    }
  }

  @Test
  void anAddressCannotAddAHeader() {
    assertThat(
            cli.run(
                    "hook",
                    "set",
                    "mail",
                    "--on",
                    "failure",
                    "--mail",
                    "a@example.org\r\nBcc: b@example.org")
                .code())
        .isEqualTo(2);
    assertThat(
            run("hook set mail --on failure --mail a@example.org --mail-server"
                    + " smtp://ann:secret@localhost")
                .err())
        .contains("--mail-user")
        .doesNotContain("secret");
  }

  @Test
  void eachNightHasOneReport() throws IOException {
    ok("disk create main/db 8M");
    ok("schedule set main/db --keep 7d --at 04:00 --stop-at 100");
    ok("disk create main/logs 8M");
    ok("schedule set main/logs --keep 24h --stop-at 100");
    try (SmtpServer server = new SmtpServer(folder, false)) {
      ok("hook set mail --on report " + server.options());
      List<Integer> hours = new ArrayList<>();
      for (int step = 0; step < 24; step++) {
        List.of("main/web", "main/db", "main/logs").forEach(this::change);
        int before = server.mails().size();
        assertThat(upkeepIn(120)).isZero();
        if (server.mails().size() > before) {
          hours.add(now.atZone(ZoneId.systemDefault()).getHour() / 2);
        }
      }
      assertThat(hours).containsExactly(7, 2, 2);
      assertThat(server.subjects()).containsOnly("3 snapshotted");
    }
  }

  @Test
  void aReportThatWasNotDeliveredIsSentLater() throws IOException {
    try (SmtpServer server = new SmtpServer(folder, false)) {
      ok("hook set mail --on report " + server.options());
      server.setDown(true);
      assertThat(upkeepIn(1)).isEqualTo(1);
      assertThat(run("status").out()).contains("1 problem", "try again later");
      server.setDown(false);
      assertThat(upkeepIn(15)).isZero();
      assertThat(upkeepIn(15)).isZero();
      assertThat(server.subjects()).containsExactly("1 snapshotted");
      ok("status");
    }
  }

  @Test
  void anAlertWaitsForItsServerEvenIfItsCauseHasGone() throws IOException {
    try (SmtpServer server = new SmtpServer(folder, false)) {
      ok("hook set mail --on failure " + server.options());
      assertThat(upkeepIn(1)).isZero();
      server.setDown(true);
      Path away = Files.move(folder.resolve("main"), folder.resolve("unplugged"));
      assertThat(upkeepIn(15)).isEqualTo(1);
      Files.move(away, folder.resolve("main"));
      assertThat(upkeepIn(15)).isEqualTo(1);
      assertThat(run("status").out())
          .startsWith("1 problem")
          .contains("1 alert could not be delivered");

      server.setDown(false);
      assertThat(upkeepIn(15)).isZero();
      ok("status");
      assertThat(upkeepIn(15)).isZero();
      assertThat(server.subjects()).containsExactly("1 failure: main");
      assertThat(server.mails().getFirst().get("text").asString())
          .contains(folder + "/main", "could not be delivered since");
    }
  }
}
