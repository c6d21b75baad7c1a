// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.api;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.testkit.ToolRun;
import io.varve.testkit.Tools;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.json.JsonMapper;

/// Real programs use the API over TLS: a generated TypeScript client, Prometheus and curl.
@Tag("interop")
class ExternalClientsIT extends ApiTest {
  private static final Path RULES =
      Checkout.root().resolve("varve-dist/src/main/prometheus/varve.rules.yml");

  @Test
  @Tag("slow")
  void aGeneratedTypeScriptClientWorksWithoutCasts(@TempDir Path work) throws IOException {
    Tools.require("npm");
    Path example = Checkout.root().resolve("examples/typescript");
    Files.createDirectory(work.resolve("src"));
    for (String file :
        List.of("package.json", "package-lock.json", "tsconfig.json", "src/tour.ts")) {
      Files.copy(example.resolve(file), work.resolve(file));
    }
    assertThat(Files.readString(work.resolve("src/tour.ts")))
        .doesNotContainPattern("\\b(as|any)\\b|@ts-|\\w!\\.");
    assertThat(Files.readString(work.resolve("package-lock.json"))).doesNotContain("\"resolved\"");

    List<String> command = new ArrayList<>(List.of("env"));
    bed.environment(bed.token("portal", "operator", "--pool", "p"))
        .forEach((name, value) -> command.add(name + "=" + value));
    command.addAll(
        List.of(
            "sh",
            "-ec",
            """
            curl -fsS --noproxy '*' --cacert "$VARVE_CA" -H "Authorization: Bearer $VARVE_TOKEN" \\
              "$VARVE_SERVER/api/v1/openapi" -o openapi.json
            npm ci --prefer-offline --ignore-scripts --no-audit --no-fund >&2
            npm run build >&2
            NODE_EXTRA_CA_CERTS=$VARVE_CA node dist/tour.js p
            """));

    assertThat(ToolRun.of(command, work, "").ok().out())
        .containsSubsequence(
            "created tour, 1073741824 bytes",
            "took the storage snapshot clean",
            "made 2 clones",
            "deleting p/tour@clean would free",
            "deleted it",
            "event: portal createDisk p/tour",
            "event: portal createSnapshot p/tour@clean",
            "event: portal cloneSnapshot p/tour@clean",
            "event: portal deleteSnapshots");
  }

  /// Gives every metric at least one series.
  private void populate() {
    bed.pool("usb");
    for (String line :
        List.of(
            "disk write a 0 --pattern 1 --length 4K",
            "schedule set p/a --keep 24h --stop-at 100%",
            "upkeep",
            "replica send a usb",
            "attach p/a")) {
      bed.local.ok(line.split(" "));
    }
    bed.varve.copies().failed(DiskAddress.parseDisk("p/a"), "usb", "it was unplugged");
  }

  @Test
  @Tag("slow")
  void theAlertRulesFireAndUseOnlySeriesThatExist() throws IOException {
    Tools.require("promtool");
    Path cases =
        Checkout.root().resolve("varve-tests/src/test/resources/prometheus/rules-test.yml");
    ToolRun.of(List.of("promtool", "check", "rules", RULES.toString())).ok();
    ToolRun.of(List.of("promtool", "test", "rules", cases.toString())).ok();

    populate();
    String withoutServer = bed.local.ok("metrics").out();
    ToolRun.of(List.of("promtool", "check", "metrics"), folder, withoutServer).ok();
    // ClusterCommandsIT checks the series that only a cluster has.
    assertThat(Pattern.compile("varve_(?!cluster_)\\w+").matcher(Files.readString(RULES)).results())
        .isNotEmpty()
        .allSatisfy(
            name -> assertThat(withoutServer).containsPattern("\n" + name.group() + "[{ ]"));
  }

  @Test
  @Tag("slow")
  void prometheusScrapesWithAViewerToken() throws Exception {
    Tools.require("prometheus");
    populate();
    bed.local.ok("disk", "create", "p/broken", "1M");
    Files.delete(bed.varve.disks().show(DiskAddress.parse("p/broken")).file());
    Path token =
        Files.writeString(folder.resolve("token"), bed.token("prometheus", "viewer") + "\n");
    Path config =
        Files.writeString(
            folder.resolve("prometheus.yml"),
            """
            rule_files: [%s]
            scrape_configs:
              - job_name: varve
                scrape_interval: 2s
                scheme: https
                authorization: {credentials_file: %s}
                tls_config: {ca_file: %s}
                static_configs: [{targets: ["%s"]}]
            """
                .formatted(RULES, token, bed.certificate(), bed.server.url().getAuthority()));
    String address;
    try (ServerSocket free = new ServerSocket(0, 1, InetAddress.ofLiteral("127.0.0.1"))) {
      address = "127.0.0.1:" + free.getLocalPort();
    }
    Path log = folder.resolve("prometheus.log");
    Process prometheus =
        new ProcessBuilder(
                "prometheus",
                "--config.file=" + config,
                "--storage.tsdb.path=" + folder.resolve("tsdb"),
                "--web.listen-address=" + address)
            .redirectErrorStream(true)
            .redirectOutput(log.toFile())
            .start();
    try {
      List<String> query =
          List.of(
              "curl",
              "-s",
              "--noproxy",
              "*",
              "http://" + address + "/api/v1/query",
              "--data-urlencode",
              "query=varve_disk_damaged == 1 or varve_disk_info");
      while (!ToolRun.of(query).out().contains("varve_disk_damaged")) {
        assertThat(prometheus.waitFor(250, TimeUnit.MILLISECONDS))
            .as(Files.readString(log))
            .isFalse();
      }
      assertThat(JsonMapper.shared().readTree(ToolRun.of(query).out()).at("/data/result"))
          .map(each ->
              each.at("/metric/__name__").asString() + " " + each.at("/metric/name").asString())
          .containsExactlyInAnyOrder("varve_disk_damaged p/broken", "varve_disk_info p/a");
    } finally {
      prometheus.destroyForcibly().waitFor();
    }
  }
}
