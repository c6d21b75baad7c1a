// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.api;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import io.varve.api.job.JobOperations;
import io.varve.api.job.RunJobs;
import io.varve.engine.DiskAddress;
import io.varve.server.remote.ApiClient;
import io.varve.server.tls.SelfSignedCertificate;
import io.varve.server.tls.ServerCertificate;
import io.varve.server.tls.ServerTrust;
import io.varve.testkit.Effort;
import io.varve.tests.cli.Cli;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CancellationException;
import java.util.stream.Stream;
import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// `varve --server`.
@Tag("slow")
class RemoteCliTest extends ApiTest {
  /// `%s` is a folder on the server. The exit codes include failures.
  private static final String TOUR =
      """
      pool create usb %s/usb
      pool create san %s/san --kind external
      pool set p --compact-depth 50
      pool list
      disk create san/e 1M
      disk write a 0 --pattern 65 --length 128K
      disk zero a 64K 4K
      disk read a 0 --length 5
      disk resize a 16M
      disk rename a shop
      disk set shop --iops 500 --bandwidth 20M
      snapshot create shop@one --description first --expires 30d
      snapshot create e@one
      disk write shop 0 --pattern 66 --length 64K
      snapshot create shop@two
      snapshot create shop@two
      snapshot hold shop@one --by ann --reason audit
      snapshot show shop@one
      snapshot delete shop@one --yes
      snapshot release shop@one
      snapshot list shop
      snapshot list
      snapshot find
      snapshot diff shop@one shop@two
      where shop 0
      check shop
      clone fast shop@one thin --count 2
      clone full shop@two thick
      clone flatten thin-001 --dry-run
      clone flatten thin-001
      clone promote thin-002
      disk list
      disk show thick
      disk path thick
      disk export thick %s/thick.qcow2
      disk import p/again %s/thick.qcow2
      disk import p/missing %s/missing.qcow2
      snapshot revert shop@two --yes
      snapshot delete shop@two --dry-run
      snapshot delete shop@two
      snapshot delete shop@two --yes --grace 1h
      snapshot list --deleted
      snapshot undelete shop@two
      schedule set p/shop --keep 24h --stop-at 100%%
      schedule list
      upkeep --dry-run
      replica send thick usb
      replica list
      job list --all
      vm add gone --qmp %s/gone.qmp
      vm list
      vm show gone
      vm remove gone
      vm show shop
      disk delete again --yes
      doctor p
      disk show nobody
      disk create p/x much
      token revoke nobody
      """;

  private Cli remote(Map<String, String> environment) {
    return new Cli(folder.resolve("unused-home"), environment, InstantSource.system());
  }

  /// Removes what differs between two runs: folders, IDs, times, speeds and free space.
  private static String normalized(Cli.Result result, Path folder) {
    return ("exit " + result.code() + "\n" + result.out() + "stderr:\n" + result.err())
        .replace(folder.toString(), "FOLDER")
        .replaceAll("\\b[0-9a-f]{8}(-[0-9a-f-]{27})?\\b", "ID")
        .replaceAll("\\d{4}-\\d\\d-\\d\\d[-T ][\\d:.]+Z?|\\d{8}[-T]\\d+Z?", "TIME")
        .replaceAll("[\\d.]+ ?([µm]?s|min|\\w+/s)\\b", "DURATION")
        .replaceAll("[\\d.]+ [GT]iB", "SPACE")
        .replaceAll(
            "(\"(\\w+(Micros|Millis|Nanos|Seconds?)|(free|total)Bytes|used\\w*)\" : )[\\d.E]+",
            "$1N")
        .replaceAll(" +", " ");
  }

  static Stream<String> formats() {
    return Effort.sample(Stream.of(" --json", ""));
  }

  @ParameterizedTest
  @MethodSource("formats")
  void aTourPrintsTheSameAsLocally(String format) throws IOException {
    Path here = Files.createDirectories(folder.resolve("one"));
    Path there = Files.createDirectories(folder.resolve("two"));
    Cli local = new Cli(here.resolve("home"));
    local.ok("pool", "create", "p", here + "/folder-of-p");
    local.ok("disk", "create", "p/a", "8M");
    Files.createDirectories(here.resolve("san"));
    Files.createDirectories(there.resolve("san"));
    SoftAssertions softly = new SoftAssertions();
    Set<Integer> codes = new TreeSet<>();
    try (ApiBed server = new ApiBed(there)) {
      Cli remote = remote(server.environment(server.token("ci", "admin")));
      for (String line : TOUR.lines().toList()) {
        Cli.Result expected = local.run((line.formatted(here) + format).split(" "));
        Cli.Result actual = remote.run((line.formatted(there) + format).split(" "));
        softly.assertThat(normalized(actual, there)).as(line).isEqualTo(normalized(expected, here));
        codes.add(expected.code());
      }
    }
    softly.assertAll();
    assertThat(codes).contains(0, 1, 2);
    assertThat(folder.resolve("unused-home")).doesNotExist();
  }

  @Test
  void warningsArriveOnce() throws IOException {
    bed.local.ok("snapshot", "create", "a@one");
    Files.delete(bed.varve.snapshots().show(DiskAddress.parse("p/a@one")).file());
    String token = bed.token("eye", "viewer");
    assertThat(remote(bed.environment(token)).ok("metrics").err())
        .containsOnlyOnce("warning: snapshot p/a@one cannot be read")
        .isEqualTo(bed.local.ok("metrics").err());
    assertThat(bed.https(token).get("/metrics").header("Varve-Warnings"))
        .startsWith("snapshot%20p%2Fa%40one%20cannot");
  }

  @Test
  void nothingIsSentToAServerThatIsNotVerified() throws IOException {
    String url = bed.server.url().toString();
    Cli cli = remote(Map.of("VARVE_TOKEN", "varve_ci_" + "0".repeat(64)));
    Path otherCa =
        SelfSignedCertificate.in(
                folder.resolve("other"),
                new InetSocketAddress(InetAddress.ofLiteral("127.0.0.1"), 0),
                Instant.now())
            .file();
    Map.of(
            "--server " + url, "--fingerprint or --ca",
            "--server " + url + " --fingerprint " + "0".repeat(64), "another fingerprint",
            "--server " + url + " --fingerprint 00:11", "not a SHA-256 fingerprint",
            "--server " + url + " --ca " + otherCa, "cannot verify",
            "--server " + url.replace("https", "http") + " --ca " + otherCa,
                "not the HTTPS address")
        .forEach((options, message) ->
            assertThat(cli.run((options + " disk list").split(" ")).err()).contains(message));
    assertThat(bed.local.ok("audit").out()).as("no failed login").doesNotContain("login");

    String fingerprint =
        ServerCertificate.read(bed.certificate(), bed.home.resolve("tls/server.key"))
            .fingerprint()
            .toString();
    assertThat(cli.run("--server", url, "--fingerprint", fingerprint, "disk", "list").err())
        .contains("the token is unknown");
    assertThat(bed.local.ok("audit").out()).contains("login");
  }

  @Test
  void anOutdatedServerIsRefusedBeforeAnyChange() {
    Cli cli = remote(bed.environment(bed.token("ci", "admin")));
    System.setProperty("varve.version", "0.2.0");
    Cli.Result result;
    try {
      result = cli.run("disk", "create", "p/new", "1M");
    } finally {
      System.clearProperty("varve.version");
    }
    assertThat(result.code()).isEqualTo(1);
    assertThat(result.err()).contains(bed.server.url().getAuthority(), "0.2.0", "0.3.0 or later");
    assertThat(bed.local.ok("disk", "list").out()).doesNotContain("new");
  }

  @Test
  void whatWouldMeanSomethingElseRemotelyIsRefused() {
    Cli cli = remote(bed.environment(bed.token("ci", "admin")));
    for (String line :
        List.of(
            "pool create x relative",
            "disk import p/x relative.qcow2",
            "disk export a relative.qcow2",
            "vm add x --qmp relative.qmp",
            "disk write a 0",
            "self-test",
            "demo")) {
      assertThat(cli.run(line.split(" ")).code()).as(line).isEqualTo(2);
    }
    assertThat(cli.ok("--home", folder + "/own", "pool", "list").out()).startsWith("no pools");
  }

  private ApiClient client() throws IOException {
    return ApiClient.remote(
        bed.server.url(), ServerTrust.authorities(bed.certificate()), bed.token("ci", "operator"));
  }

  /// Starts a flatten that takes a minute, and throws from the observer at its first progress.
  private void flattenUntil(RuntimeException stop) throws IOException {
    for (String line :
        List.of(
            "disk write a 0 --pattern 7 --length 8M",
            "clone fast a b",
            "clone flatten b --background")) {
      bed.local.ok(line.split(" "));
    }
    String job = bed.varve.jobs().list("p", false).getFirst().id().toString();
    bed.local.ok("job", "set", job, "--rate", "128K");
    client()
        .call(
            JobOperations.RUN_MANY,
            new RunJobs(List.of(job), null, false),
            (_, _, _) -> {
              throw stop;
            });
  }

  /// This is how the command line handles Ctrl-C on a terminal.
  @Test
  void anObserverThatCancelsStopsTheRequestOnTheServer() {
    assertThatThrownBy(() -> flattenUntil(new CancellationException()))
        .isInstanceOfSatisfying(
            ApiException.class, e -> assertThat(e.problem().code()).isEqualTo("cancelled"));
  }

  @Test
  void aClientThatDisconnectsStopsItsRequest() throws IOException {
    try (Http.Events events = bed.socket().events("")) {
      assertThatThrownBy(() -> flattenUntil(new IllegalStateException("killed")))
          .hasMessage("killed");
      String outcome;
      do {
        outcome = events.nextOutcome();
      } while (!outcome.startsWith("ci "));
      assertThat(outcome).contains("runJobs").endsWith("failed");
    }
  }

  @Test
  void aDownloadIsNeverRendered() throws IOException {
    bed.local.ok("<html>".getBytes(StandardCharsets.UTF_8), "disk", "write", "a", "0");
    Http.Answer answer = bed.socket().get("/pools/p/disks/a/data?offset=0&length=6").expect(200);
    assertThat(answer.body()).isEqualTo("<html>");
    assertThat(answer.header("Content-Type")).isEqualTo("application/octet-stream");
    assertThat(answer.header("Content-Disposition")).startsWith("attachment;");
    assertThat(answer.header("X-Content-Type-Options")).isEqualTo("nosniff");
  }
}
