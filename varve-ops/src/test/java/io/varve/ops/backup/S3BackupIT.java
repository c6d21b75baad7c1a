// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.backup;

import static io.varve.ops.OpsBed.refusal;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.api.backup.AddRepository;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.CreatedBackup;
import io.varve.api.backup.DeleteBackup;
import io.varve.api.backup.NameRepository;
import io.varve.api.backup.StoredBackup;
import io.varve.api.hook.HookEvent;
import io.varve.api.hook.HookOperations;
import io.varve.api.hook.SetHook;
import io.varve.api.metrics.Gauge;
import io.varve.api.metrics.MetricsOperations;
import io.varve.api.metrics.ReadMetrics;
import io.varve.api.schedule.UpkeepReport;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.engine.DiskAddress;
import io.varve.testkit.Effort;
import io.varve.testkit.FaultyProxy;
import io.varve.testkit.Restic;
import io.varve.testkit.S3Server;
import io.varve.testkit.ToolRun;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Backups on a real S3 server. See [S3Server] for the choice of the server.
@Tag("slow")
class S3BackupIT {
  private static final int MIB = 1 << 20;

  @TempDir static Path serverFolder;
  private static S3Server server;

  @TempDir Path folder;
  private BackupBed bed;

  @BeforeAll
  static void start() throws IOException {
    server = new S3Server(serverFolder);
  }

  @AfterAll
  static void stop() {
    if (server != null) {
      server.close();
    }
  }

  @BeforeEach
  void createDisk() throws IOException {
    bed = new BackupBed(folder.resolve("a"));
    bed.createDisk("shop", 64 * MIB);
    bed.write("shop", 0, 2 * MIB);
    bed.snapshot("shop", "monday");
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private Instant lock() {
    return bed.ops
        .call(BackupOperations.LOCK_REPOSITORY, new NameRepository(BackupBed.REPO))
        .lockedUntil();
  }

  /// A time after all earlier requests and before all later ones, also for a server that rounds its
  /// times to seconds.
  private static Instant boundary() throws IOException {
    Instant time = Instant.now();
    while (Instant.now().getEpochSecond() == time.getEpochSecond()) {
      server.request("GET", "/").ok();
    }
    return time;
  }

  @Test
  void upkeepLocksWhatItsPruneWritesUnlessTheHostHasNoPeriod() throws IOException {
    String location = server.bucket("pruned", true) + "/varve";
    AddRepository automatic =
        AddRepository.of(BackupBed.REPO, location)
            .password(Restic.PASSWORD)
            .autoPrune(true)
            .build();
    bed.add(server, location, "3d", null);
    bed.ops.call(BackupOperations.ADD_REPOSITORY, automatic);
    bed.createDisk("big", 72 * MIB);
    bed.write("big", 0, 72 * MIB);
    String before = bed.content("main/big");
    bed.backUp("big", "1", null, false);
    Instant unpruned = boundary();
    bed.ops
        .varve()
        .data()
        .write(
            DiskAddress.disk("main", "big"),
            MIB,
            new ByteArrayInputStream(new byte[71 * MIB]),
            71 * MIB);
    bed.backUp("big", "1", null, false);

    bed.add(server, location, "none", null);
    assertThat(bed.upkeep().findings())
        .extracting(AttentionItem::code)
        .contains(FindingCode.PRUNE_BLOCKED);

    bed.add(server, location, "3d", null);
    UpkeepReport report = bed.upkeep();
    assertThat(report.ok()).as("%s", report).isTrue();
    assertThat(report.events()).anyMatch(event -> event.text().contains("keeps as old versions"));
    assertThat(report.findings())
        .anyMatch(item -> item.urgent() && item.message().contains("no lifecycle rule"));
    assertThat(bed.check(true).problems()).isEmpty();
    server.restic(location).run("check").ok();
    bed.restore("big", null, "earlier", false, unpruned);
    assertThat(bed.content("main/earlier")).isEqualTo(before);

    server.expireOldVersions("pruned");
    assertThat(bed.upkeep().findings()).noneMatch(item -> item.code() == FindingCode.PRUNE_BLOCKED);
  }

  @Test
  void lockedBackupsSurviveAPruneAndTheLossOfEveryObject() throws IOException {
    String location = server.bucket("locked", true) + "/varve";
    Restic restic = server.restic(location);
    Instant start = Instant.now();
    bed.add(server, location, "3d", null);
    bed.expire("shop", "monday");
    bed.backUp("shop");
    bed.write("shop", MIB, MIB);
    StoredBackup kept = bed.backUp("shop", "1", null, false).backup();
    String content = bed.content("shop");
    assertThat(bed.check(false).problems()).isEmpty();

    try (BackupBed other = new BackupBed(folder.resolve("new"))) {
      assertThatThrownBy(() -> other.add(server, location, null, null))
          .hasMessageContaining("is under Object Lock until");
      other.add(server, location, "none", null);
    }

    restic.run("prune", "--max-unused", "0").ok();
    assertThat(bed.check(false).problems())
        .singleElement()
        .asString()
        .contains("Object Lock does not protect");
    assertThat(bed.upkeep().exitCode()).isZero();
    assertThat(bed.check(true).problems()).isEmpty();
    assertThat(bed.dumped(restic, kept)).isEqualTo(content);
    assertThat(bed.status().repositories().getFirst().lockedUntil())
        .isBetween(start.plus(Duration.ofDays(3)), Instant.now().plus(Duration.ofDays(4)));

    bed.offset = Duration.ofDays(2);
    assertThat(bed.status().attention())
        .anyMatch(item -> item.urgent() && item.message().contains("not extended"));
    bed.offset = Duration.ZERO;
    bed.add(server, location, "6d", null);
    assertThat(lock()).isAfter(start.plus(Duration.ofDays(6)));
    assertThat(bed.ops.call(MetricsOperations.READ, new ReadMetrics()))
        .filteredOn(gauge -> gauge.name().equals("varve_repository_locked_until_timestamp_seconds"))
        .flatExtracting(Gauge::samples)
        .extracting(Gauge.Sample::value)
        .containsExactly((double) lock().getEpochSecond());

    Instant intact = boundary();
    List<String> keys = server.keys("locked", "varve");
    String pack =
        "/locked/" + keys.stream().filter(key -> key.contains("/data/")).findFirst().orElseThrow();
    server.request("PUT", pack, "--data", "garbage").ok();
    assertThatThrownBy(this::lock).hasMessageContaining("was overwritten");
    server.request("DELETE", pack).ok();
    bed.ops.call(
        HookOperations.SET,
        new SetHook(
            "mail",
            HookEvent.FAILURE,
            null,
            "cat >>failures",
            null,
            null,
            false,
            List.of(),
            null,
            null,
            null,
            null,
            null));
    assertThat(bed.upkeep().exitCode()).isOne();
    assertThat(bed.folder.resolve("home/failures"))
        .content()
        .contains("repo::offsite: ", "were deleted or overwritten")
        .doesNotContain(S3Server.SECRET);
    assertThat(bed.status().attention())
        .anyMatch(item -> item.urgent() && item.message().contains("is missing"));
    for (String key : keys) {
      server.request("DELETE", "/locked/" + key).ok();
    }

    assertThat(refusal(bed::list)).isEqualTo("repository-not-found");
    bed.restore("shop", null, "earlier", false, intact);
    assertThat(bed.content("earlier")).isEqualTo(content);
    try (BackupBed other = new BackupBed(folder.resolve("b"))) {
      other.add(server, location, null, intact);
      assertThat(other.check(true).problems()).isEmpty();
      other.restore("shop", null, null, false, null);
      assertThat(other.content("shop")).isEqualTo(content);
      assertThat(refusal(() -> other.backUp("shop"))).isEqualTo("read-only");
    }
  }

  @Test
  void aNewHostFindsAnOverwrittenPackAndNoBackupUsesIt() throws IOException {
    String location = server.bucket("overwritten", true);
    bed.add(server, location, "3d", null);
    bed.backUp("shop");
    Path garbage = Files.write(folder.resolve("garbage"), new byte[3 * MIB]);
    for (String pack : server.keys("overwritten", "data")) {
      server.request("PUT", "/overwritten/" + pack, "--data-binary", "@" + garbage).ok();
    }
    try (BackupBed other = new BackupBed(folder.resolve("b"))) {
      assertThatThrownBy(() -> other.add(server, location, "3d", null))
          .hasMessageContaining("was overwritten");
      assertThat(other.check(false).problems()).first().asString().contains("shop@monday");
    }
    bed.write("shop", 0, 512);
    assertThatThrownBy(() -> bed.backUp("shop")).hasMessageContaining("was overwritten");
    bed.restore("shop", null, "copy", false, null);
    assertThat(bed.content("copy")).isEqualTo(bed.content("shop"));
  }

  @Test
  void aReplacedKeyLimitsTheLockDateAndADeleteElsewhereIsNoLoss() throws IOException {
    String location = server.bucket("rekeyed", true);
    bed.add(server, location, "3d", null);
    bed.backUp("shop");
    Instant until = lock();
    try (BackupBed other = new BackupBed(folder.resolve("b"))) {
      other.add(server, location, "none", null);
      other.ops.call(BackupOperations.DELETE, new DeleteBackup(BackupBed.REPO, "shop", "monday"));
    }
    Path password = Files.writeString(folder.resolve("password"), "another");
    server.restic(location).run("key", "passwd", "--new-password-file", password.toString()).ok();

    bed.add(location, null, null, null, "9d", null);
    assertThat(bed.losses())
        .singleElement()
        .asString()
        .contains("the key")
        .doesNotContain("monday");
    assertThat(lock()).isEqualTo(until);
    bed.acceptLoss();
    assertThat(lock()).isAfter(until);
  }

  @Test
  void aServerThatDoesNotEnforceLocksIsRefused() throws IOException {
    String plain = server.bucket("plain", false);
    assertThatThrownBy(() -> bed.add(server, plain, "3d", null))
        .hasMessageContaining("does not enforce Object Lock");
    assertThat(server.keys("plain", "config")).isEmpty();

    assumeTrue(server.certificate() == null, "the proxy has no TLS");
    server.bucket("lax", true);
    try (FaultyProxy proxy = new FaultyProxy(server.port())) {
      proxy.fault =
          line ->
              line.matches("GET \\S*\\?versionId=[^&]* .*")
                  ? FaultyProxy.error(404, "NoSuchVersion", "")
                  : null;
      assertThatThrownBy(() -> bed.add(server, proxy.location("lax"), "3d", null))
          .hasMessageContaining("it deleted a locked object");
    }
  }

  @Test
  void settingsCanBeRemoved() throws IOException {
    assumeTrue(server.certificate() == null, "it removes the certificate");
    String location = server.bucket("settings", true);
    bed.add(server, location, null, null);
    bed.add(server, location, null, boundary());
    bed.ops.call(
        BackupOperations.ADD_REPOSITORY,
        AddRepository.of(BackupBed.REPO, location)
            .certificates("none")
            .region("none")
            .present(true)
            .build());
    assertThat(bed.folder.resolve("home/repositories/offsite.json"))
        .content()
        .doesNotContain("\"none\"");
    assertThat(bed.backUp("shop").created()).isTrue();
  }

  @Test
  void aWrongSecretBucketOrClockIsNamed() throws IOException {
    String location = server.bucket("errors", false);
    assertThatThrownBy(() -> bed.add(server, location + "-absent", null, null))
        .hasMessageContaining("the bucket does not exist");
    if (server.certificate() != null) {
      assertThatThrownBy(() -> bed.add(location, "p", S3Server.CREDENTIALS, null, null, null))
          .hasMessageContaining("the TLS handshake failed");
    }
    bed.add(server, location, null, null);
    String wrong = S3Server.CREDENTIALS.replace(S3Server.SECRET, "wrong-secret");
    assertThatThrownBy(() -> bed.add(location, null, wrong, null, null, null))
        .hasMessageContaining("the secret key is wrong");
    bed.offset = Duration.ofMinutes(-10);
    assertThat(refusal(() -> bed.backUp("shop"))).isEqualTo("wrong-clock");
    assertThat(
            ToolRun.of(List.of("grep", "-rlF", S3Server.SECRET, bed.folder.toString()))
                .out()
                .lines())
        .singleElement()
        .asString()
        .endsWith("repositories/offsite.json");
  }

  @Test
  void aFullBucketIsNamed() throws IOException {
    assumeTrue(server.isMinio(), "it uses MinIO's quotas");
    bed.add(server, server.bucket("small", false), null, null);
    String quota = "{\"quota\": 4000000, \"size\": 4000000, \"quotatype\": \"hard\"}";
    Path file = Files.writeString(folder.resolve("quota"), quota);
    server
        .request(
            "PUT", "/minio/admin/v3/set-bucket-quota?bucket=small", "--data-binary", "@" + file)
        .ok();
    bed.write("shop", 0, 17 * MIB);
    assertThatThrownBy(() -> bed.backUp("shop")).hasMessageContaining("the bucket is full");
    assertThat(server.keys("small", "locks")).isEmpty();
  }

  @Test
  void throttlingAndExpiredCredentialsAreNamedAndTheRateIsObeyed() throws IOException {
    assumeTrue(server.certificate() == null, "the proxy has no TLS");
    server.bucket("busy", false);
    try (FaultyProxy proxy = new FaultyProxy(server.port())) {
      bed.add(server, proxy.location("busy"), null, null);
      proxy.fault = _ -> FaultyProxy.error(400, "ExpiredToken", "for " + S3Server.KEY_ID);
      assertThatThrownBy(bed::list)
          .hasMessageContaining("the credentials have expired")
          .hasMessageNotContaining(S3Server.KEY_ID);
      proxy.fault =
          line ->
              line.startsWith("PUT /busy/locks") ? FaultyProxy.error(503, "SlowDown", "") : null;
      assertThatThrownBy(() -> bed.backUp("shop")).hasMessageContaining("the server is throttling");

      AtomicLong locked = new AtomicLong();
      AtomicLong uploaded = new AtomicLong();
      proxy.fault =
          line -> {
            if (line.startsWith("PUT")) {
              (line.contains("/locks/") ? locked : uploaded).set(System.nanoTime());
            }
            return null;
          };
      bed.backUp("shop", null, "1M", false);
      // Two seconds, less the burst and the last slice.
      assertThat(Duration.ofNanos(uploaded.get() - locked.get()))
          .isGreaterThan(Duration.ofMillis(1750));
    }
  }

  /// `BackupKillIT` kills the process instead.
  @Test
  void aBackupThatStopsAtAnyWriteLeavesAValidRepositoryAndIsResumed() throws IOException {
    assumeTrue(server.certificate() == null, "the proxy has no TLS");
    Restic restic = server.restic(server.bucket("killed", false));
    try (FaultyProxy proxy = new FaultyProxy(server.port())) {
      bed.add(server, proxy.location("killed"), null, null);
      // The lock, two packs, the index and the snapshot.
      for (int allowed : Effort.isExhaustive() ? List.of(0, 1, 2, 3, 4, 5) : List.of(2, 4)) {
        bed.write("shop", 0, MIB);
        AtomicInteger left = new AtomicInteger(allowed);
        proxy.fault =
            line ->
                (line.startsWith("GET") ? left.get() : left.decrementAndGet()) < 0
                    ? FaultyProxy.error(403, "AccessDenied", "")
                    : null;
        int before = server.keys("killed", "snapshots").size();
        if (allowed < 5) {
          assertThat(refusal(() -> bed.backUp("shop"))).isEqualTo("access-denied");
          assertThat(server.keys("killed", "snapshots")).hasSize(before);
        } else {
          bed.backUp("shop");
        }
        proxy.fault = _ -> null;
        // The lock is that of this process, which is alive.
        restic.run("unlock", "--remove-all").ok();
        restic.run("check").ok();
        CreatedBackup resumed = bed.backUp("shop");
        assertThat(resumed.uploadedBytes() == 0).isEqualTo(allowed >= 4);
        assertThat(bed.dumped(restic, resumed.backup())).isEqualTo(bed.content("shop"));
      }
    }
  }
}
