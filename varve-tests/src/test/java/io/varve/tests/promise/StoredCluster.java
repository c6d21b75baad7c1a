// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.testkit.Await;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/// `cluster-RELEASE.tar.gz`: the homes of two members, their shared pool `main`, and the keys of
/// their etcd as `etcd.json`. `h1` is the voter, and `h2` is in maintenance. The VM `shop` of `h1`
/// has the disk `main/root` with `@one`, which `h1` replicates to its own pool `vault`.
final class StoredCluster {
  private StoredCluster() {}

  /// Builds the cluster with the current program and archives it.
  static void record(Path archive, Path folder) throws IOException {
    try (TwoHosts hosts = new TwoHosts(folder, InstantSource.system())) {
      Host h1 = hosts.h1;
      hosts.serve();
      String token =
          h1.json("cluster create --address " + hosts.address(1)).get("token").asString();
      h1.ok("pool create main " + folder.resolve("main") + " --shared --trust-store");
      h1.ok("pool create vault " + folder.resolve("vault"));
      h1.ok("disk create main/root 1M");
      h1.ok("disk write main/root 0 --length 64K --pattern 1");
      h1.startVm("shop", "main/root");
      h1.ok("vm add shop --qmp " + h1.monitor("shop"));
      h1.ok("vm snapshot shop@one");
      h1.ok("replica send main/root vault --follow");
      h1.ok("upkeep");
      StoredTokens.create(h1);
      hosts.h2.ok("cluster join " + token + " --address " + hosts.address(2));
      hosts.awaitPool();
      h1.ok("host maintenance h2");
      Await.until("an owner", () -> h1.ok("cluster status").out().contains("main/root"));
      hosts.h2.stopServer();
      h1.stopServer();
      Files.writeString(folder.resolve("etcd.json"), dump(hosts).toPrettyString());
      Files.write(
          folder.resolve("story"),
          List.of(Instant.now().toString(), folder.toString(), hosts.loopback.network()));
      StoredCredentials.strip(h1);
      StoredCredentials.strip(hosts.h2);
    }
    Archives.pack(
        archive,
        folder,
        "--exclude=etcd/data --exclude=etcd.log h1/home h2/home main vault etcd.json story");
  }

  /// The keys that outlive a lease, without their prefix.
  private static JsonNode dump(TwoHosts hosts) throws IOException {
    ObjectNode keys = JsonMapper.shared().createObjectNode();
    String all = etcd(hosts, "range", Map.of("key", "varve/", "range_end", "varve0")).ok().out();
    for (JsonNode entry : JsonMapper.shared().readTree(all).get("kvs")) {
      if (!entry.has("lease")) {
        keys.put(
            new String(entry.get("key").binaryValue(), UTF_8).split("/", 3)[2],
            new String(entry.get("value").binaryValue(), UTF_8));
      }
    }
    return keys;
  }

  /// Adapts an unpacked archive to its hosts, and rebuilds etcd's data directory.
  static void prepare(TwoHosts hosts, List<String> story)
      throws IOException, GeneralSecurityException {
    Path folder = hosts.folder;
    for (Host host : List.of(hosts.h1, hosts.h2)) {
      ReleasedHome.move(host.folder().resolve("home"), story.get(1), folder);
    }
    String located = "(vms/.*|server|members?.json|etcd.env|etcd.json)";
    Archives.replace(folder, located, story.get(1), folder.toString());
    Archives.replace(folder, located, story.get(2), hosts.loopback.network());
    StoredCredentials credentials = new StoredCredentials();
    String prefix = credentials.renew(hosts);
    Process etcd = bootstrap(hosts.h1.folder().resolve("home/cluster/etcd"));
    try {
      Await.until(
          "etcd", () -> !etcd.isAlive() || etcd(hosts, "range", Map.of("key", prefix)).exit() == 0);
      for (var entry : JsonMapper.shared().readTree(folder.resolve("etcd.json")).properties()) {
        String value = credentials.reseal(entry.getKey(), entry.getValue().asString());
        etcd(hosts, "put", Map.of("key", prefix + entry.getKey(), "value", value)).ok();
      }
    } finally {
      etcd.destroy();
      etcd.onExit().join();
    }
  }

  private static Process bootstrap(Path directory) throws IOException {
    ProcessBuilder etcd = new ProcessBuilder("etcd", "--data-dir=" + directory.resolve("data"));
    etcd.environment().clear();
    for (String line : Files.readAllLines(directory.resolve("etcd.env"))) {
      String[] setting = line.split("=", 2);
      etcd.environment().put(setting[0], setting[1]);
    }
    etcd.environment().put("ETCD_INITIAL_CLUSTER_STATE", "new");
    return etcd.redirectErrorStream(true)
        .redirectOutput(directory.resolve("etcd.log").toFile())
        .start();
  }

  private static ToolRun etcd(TwoHosts hosts, String method, Map<String, String> fields)
      throws IOException {
    ObjectNode request = JsonMapper.shared().createObjectNode();
    fields.forEach((name, value) -> request.put(name, value.getBytes(UTF_8)));
    String curl =
        "curl -sS --fail --noproxy * --cacert ca.crt --cert host.crt --key host.key --data @-"
            + " https://%s:7442/v3/kv/%s".formatted(hosts.address(1), method);
    return ToolRun.of(
        List.of(curl.split(" ")),
        hosts.h1.folder().resolve("home/cluster/etcd"),
        request.toString());
  }
}
