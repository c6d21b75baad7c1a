// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.Await;
import io.varve.tests.cli.Cli;
import java.io.IOException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import tools.jackson.databind.JsonNode;

/// Clusters of earlier releases keep working, and so do the scripts and clients that manage them.
@Tag("interop")
@Tag("cluster")
@Tag("essential")
class ReleasedClusterIT {
  @TempDir static Path recording;
  @TempDir Path folder;

  @Test
  void commandsKeepTheirFieldsAndExitCodes() throws IOException {
    try (TwoHosts hosts = new TwoHosts(folder, InstantSource.system())) {
      hosts.serve();
      Recorder h1 = new Recorder(hosts.h1.varve(), folder);
      Recorder h2 = new Recorder(hosts.h2.varve(), folder);
      h1.abbreviate(hosts.address(1), "ADDRESS");
      h2.abbreviate(hosts.address(2), "ADDRESS");
      h1.run("cluster create --address " + hosts.address(1));
      h1.run("cluster token --expires 1h");
      h1.run("pool create main " + folder.resolve("main") + " --shared --trust-store");
      h1.run("pool unshare main");
      h1.run("pool share main --trust-store");
      String token = hosts.h1.json("cluster token").get("token").asString();
      h2.abbreviate(token, "TOKEN");
      h2.run("cluster join " + token + " --address " + hosts.address(2));
      h1.run("cluster status");
      h1.run("vm migrate --list");
      h1.run("host maintenance h2 --dry-run");
      h1.run("host maintenance h2");
      h1.run("host maintenance h2 --end");
      Await.until(
          "h2 has reported the pool",
          () -> !hosts.h1.json("host takeover h2 --dry-run").get("pools").isEmpty());
      h1.run("host takeover h2 --dry-run");
      h1.run("cluster rebuild --yes");
      h2.run("cluster leave");
      Released.verify("cluster-answers.txt", Stream.concat(h1.facts(), h2.facts()));
    }
  }

  @Test
  void recordedRequestsGetCompatibleResponses() throws IOException {
    try (TwoHosts hosts = new TwoHosts(folder, InstantSource.system())) {
      hosts.serve();
      new HttpReplay(hosts.h1, hosts.h2)
          .with("folder", folder.toString())
          .with("network", hosts.loopback.network())
          .verify("http-cluster.txt");
    }
  }

  static List<Path> archives() throws IOException {
    return Released.archives("cluster", file -> StoredCluster.record(file, recording));
  }

  @ParameterizedTest
  @MethodSource("archives")
  void storedClusterStartsAndKeepsWorking(Path archive)
      throws IOException, GeneralSecurityException {
    List<String> story = Archives.unpack(archive, folder);
    String bearer = StoredTokens.renew(folder);
    try (TwoHosts hosts = new TwoHosts(folder, Archives.clock(Instant.parse(story.getFirst())))) {
      Host h1 = hosts.h1;
      Host h2 = hosts.h2;
      StoredCluster.prepare(hosts, story);
      h1.serve();
      h2.serveHttps(hosts.loopback.https());
      Await.until("both members", () -> seesBothUp(h1) && seesBothUp(h2));
      JsonNode status = h2.json("cluster status");
      assertThat(status.get("members").findValuesAsString("name")).containsExactly("h1", "h2");
      assertThat(status.get("members").findValuesAsString("maintenance"))
          .containsExactly("false", "true");
      h1.ok("host maintenance h2 --end");
      assertThat(h1.ok("token list -H").out()).startsWith("portal\t");
      StoredTokens.assertRights(h2, hosts.loopback.https(), bearer);

      assertThat(h2.ok("disk read main/root@one 0 64K").bytes()).containsOnly(1);
      h2.ok("disk create main/new 1M");
      h1.ok("disk show main/new");
      h1.startVm("shop", "main/root");
      assertThat(h2.json("vm show shop").path("status").asString())
          .as("forwarded to h1")
          .isEqualTo("running");

      // Two members cannot take storage snapshots, but one can.
      h2.ok("cluster leave");
      Await.until("h1 to be alone", () -> h1.json("cluster status").get("members").size() == 1);
      h1.ok("vm snapshot shop@two");
      h1.stopVm("shop");
      h1.ok("upkeep");
      assertThat(h1.ok("disk read vault/root@two 0 64K").bytes()).containsOnly(1);
    }
  }

  private static boolean seesBothUp(Host host) {
    Cli.Result status = host.varve().run("cluster", "status", "--json");
    return status.code() == 0
        && status.json().get("members").findValuesAsString("alive").equals(List.of("true", "true"));
  }
}
