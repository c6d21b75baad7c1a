// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.testkit.Effort;
import io.varve.testkit.FaultyProxy;
import io.varve.testkit.Restic;
import io.varve.testkit.S3Server;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

/// Kills `varve backup create` at its requests to a bucket with Object Lock: in the release tier at
/// each one, and otherwise before its snapshot file.
@Tag("slow")
class BackupKillIT {
  @TempDir Path folder;

  private final Random random = new Random(51);

  /// The content of the disk, by the name of its snapshot.
  private final Map<String, byte[]> contents = new HashMap<>();

  private Cli varve;
  private Restic restic;
  private FaultyProxy proxy;

  @Test
  void resticReadsEveryListedBackupAfterAKill() throws Exception {
    try (S3Server server = new S3Server(folder.resolve("server"));
        FaultyProxy opened = new FaultyProxy(server.port())) {
      assumeTrue(server.certificate() == null, "the proxy has no TLS");
      proxy = opened;
      restic = server.restic(server.bucket("killed", true));
      varve =
          new Cli(
              folder.resolve("home"),
              Map.of(
                  "RESTIC_PASSWORD", Restic.PASSWORD,
                  "AWS_ACCESS_KEY_ID", S3Server.KEY_ID,
                  "AWS_SECRET_ACCESS_KEY", S3Server.SECRET));
      varve.ok("pool", "create", "main", folder.resolve("main").toString());
      varve.ok("disk", "create", "main/shop", "2M");
      varve.ok("repo", "add", "offsite", proxy.location("killed"), "--lock", "3d", "--yes");
      change();
      varve.ok("backup", "create", "shop", "offsite", "--keep", "1");

      assertThat(backUpAndKill(line -> line.startsWith("PUT /killed/snapshots/"))).isTrue();
      boolean killed = Effort.isExhaustive();
      for (int passed = 0; killed; passed++) {
        AtomicInteger left = new AtomicInteger(passed);
        killed = backUpAndKill(_ -> left.getAndDecrement() <= 0);
      }
    }
  }

  private void change() {
    byte[] data = new byte[300 << 10];
    random.nextBytes(data);
    varve.ok(data, "disk", "write", "shop", 4 * random.nextInt(400) + "K");
    String name = "s" + contents.size();
    varve.ok("snapshot", "create", "shop@" + name);
    contents.put(name, varve.ok("disk", "read", "shop", "0", "2M").bytes());
  }

  /// Returns false if the command has ended without such a request.
  ///
  /// @param fatal selects the request, which the server does not receive
  private boolean backUpAndKill(Predicate<String> fatal) throws Exception {
    change();
    CompletableFuture<Process> started = new CompletableFuture<>();
    CompletableFuture<String> killedAt = new CompletableFuture<>();
    proxy.fault =
        line -> {
          if (!fatal.test(line)) {
            return null;
          }
          killedAt.complete(line);
          started.join().destroyForcibly().onExit().join();
          return "";
        };
    List<String> command = new ArrayList<>(KillCliIT.program());
    command.addAll(List.of("--home", folder + "/home", "backup", "create", "shop", "offsite"));
    command.addAll(List.of("--keep", "1"));
    Process process = new ProcessBuilder(command).inheritIO().start();
    started.complete(process);
    try {
      assertThat(process.waitFor(5, TimeUnit.MINUTES)).isTrue();
    } finally {
      process.destroyForcibly();
    }
    proxy.fault = _ -> null;
    System.out.println("killed at: " + killedAt.getNow("none"));
    assertThat(process.exitValue()).isEqualTo(killedAt.isDone() ? 137 : 0);

    restic.run("unlock").ok();
    restic.run("check").ok();
    assertListedBackupsAreIntact();
    varve.ok("backup", "create", "shop", "offsite", "--keep", "1");
    varve.ok("backup", "check", "offsite", "--read-data");
    return killedAt.isDone();
  }

  private void assertListedBackupsAreIntact() throws IOException {
    JsonNode backups = varve.ok("backup", "list", "offsite", "--json").json().path("backups");
    assertThat(backups).isNotEmpty();
    for (JsonNode backup : backups) {
      Path dump = restic.dump(backup.path("id").asString(), "shop.raw", folder.resolve("dump"));
      assertThat(Files.readAllBytes(dump))
          .isEqualTo(contents.get(backup.path("snapshot").asString()));
    }
  }
}
