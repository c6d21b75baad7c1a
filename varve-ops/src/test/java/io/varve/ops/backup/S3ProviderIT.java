// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.api.Observer;
import io.varve.api.backup.AddRepository;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.CreateBackups;
import io.varve.api.backup.NameRepository;
import io.varve.backup.store.Digests;
import io.varve.ops.OpsBed;
import io.varve.testkit.FaultyProxy;
import io.varve.testkit.S3Server;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The settings, faults and bills of providers, with a real server behind a [FaultyProxy].
@Tag("slow")
class S3ProviderIT {
  @TempDir static Path serverFolder;
  private static S3Server server;
  private static int buckets;
  @TempDir Path folder;
  private final String bucket = "bucket" + buckets++;
  private String direct;
  private BackupBed bed;
  private FaultyProxy proxy;

  @BeforeAll
  static void start() throws IOException {
    server =
        new S3Server(serverFolder, System.getProperty("varve.s3", "minio").replace("-tls", ""));
  }

  @AfterAll
  static void stop() {
    if (server != null) {
      server.close();
    }
  }

  @BeforeEach
  void createDisk() throws IOException {
    direct = server.bucket(bucket, true);
    proxy = new FaultyProxy(server.port());
    bed = new BackupBed(folder.resolve("a"));
    bed.createDisk("shop", 1 << 20);
    bed.write("shop", 0, 1 << 16);
  }

  @AfterEach
  void close() throws IOException {
    bed.close();
    proxy.close();
  }

  private void add(String lock) throws IOException {
    bed.add(server, proxy.location(bucket), lock, null);
  }

  private void lock() {
    bed.ops.call(BackupOperations.LOCK_REPOSITORY, new NameRepository(BackupBed.REPO));
  }

  private static List<String> record(FaultyProxy proxy) {
    List<String> requests = new CopyOnWriteArrayList<>();
    proxy.fault =
        line -> {
          requests.add(line);
          return null;
        };
    return requests;
  }

  @Test
  void anIdleUpkeepMakesThreeRequestsAndListsThePacksDaily() throws IOException {
    add("30d");
    bed.backUp("shop", null, null, true);
    for (String disk : List.of("mail", "wiki")) {
      bed.createDisk(disk, 1 << 20);
      bed.backUp(disk, null, null, true);
    }
    List<String> requests = record(proxy);
    assertThat(bed.upkeep().ok()).isTrue();
    assertThat(requests).hasSize(3).noneMatch(line -> line.contains("prefix=data"));

    bed.offset = Duration.ofHours(25);
    proxy.listings =
        text ->
            text.replaceFirst(
                "\r\nDate: [^\r]*",
                "\r\nDate: "
                    + DateTimeFormatter.RFC_1123_DATE_TIME.format(
                        Instant.now().plus(bed.offset).atZone(ZoneOffset.UTC)));
    assertThat(bed.upkeep().ok()).isTrue();
    assertThat(requests).filteredOn(line -> line.contains("prefix=data")).hasSize(2);
    requests.clear();
    server.request("DELETE", "/" + bucket + "/" + server.keys(bucket, "snapshots").getFirst()).ok();
    bed.upkeep();
    assertThat(bed.losses()).hasSize(1);
  }

  @Test
  void aTransferWaitsForTheServerForFifteenMinutes() throws IOException {
    add(null);
    // More than the attempts of the SDK.
    AtomicInteger drops = new AtomicInteger(12);
    proxy.fault = line -> line.contains("/data/") && drops.decrementAndGet() >= 0 ? "" : null;
    assertThat(
            bed.ops
                .dispatcher()
                .client(OpsBed.ADMIN)
                .call(
                    BackupOperations.CREATE,
                    new CreateBackups(
                        BackupBed.REPO, "shop", false, false, null, null, false, null),
                    Observer.NONE)
                .warnings())
        .anyMatch(text -> text.contains("retrying for 15 more minutes"));
    drops.set(6);
    bed.restore("shop", null, "copy", false, null);
    assertThat(bed.content("copy")).isEqualTo(bed.content("shop"));

    bed.write("shop", 0, 512);
    proxy.fault =
        line -> {
          if (bed.offset.isZero() && !line.contains("/data/")) {
            return null;
          }
          bed.offset = bed.offset.plusMinutes(4);
          return "";
        };
    assertThatThrownBy(() -> bed.backUp("shop")).hasMessageContaining("gave up after 15 minutes");
    assertThat(server.keys(bucket, "locks")).hasSize(1);
    proxy.fault = _ -> null;
    bed.offset = Duration.ZERO;
    bed.backUp("shop");
    assertThat(server.keys(bucket, "locks")).isEmpty();
  }

  private void setDefaultRetention(String mode, int days) throws IOException {
    String rule =
        "<DefaultRetention><Mode>%s</Mode><Days>%d</Days></DefaultRetention>".formatted(mode, days);
    String body =
        "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"
            + rule
            + "</Rule></ObjectLockConfiguration>";
    String md5 =
        Base64.getEncoder()
            .encodeToString(
                Digests.of("MD5", ByteBuffer.wrap(body.getBytes(StandardCharsets.UTF_8))));
    server
        .request(
            "PUT",
            "/" + bucket + "?object-lock=",
            "--data-binary",
            body,
            "-H",
            "Content-MD5: " + md5,
            "-H",
            "Content-Type: application/xml")
        .ok();
  }

  @Test
  void aDefaultRetentionWorksOrIsNamed() throws IOException {
    setDefaultRetention("GOVERNANCE", 14);
    assertThatThrownBy(() -> add("3d"))
        .hasMessageContaining("default retention in governance mode");
    assertThat(server.keys(bucket, "config")).isEmpty();
    setDefaultRetention("COMPLIANCE", 14);
    add("3d");
    bed.backUp("shop");
    assertThat(bed.check(true).problems()).isEmpty();

    setDefaultRetention("GOVERNANCE", 14);
    server.restic(direct).run("tag", "--add", "checked").ok();
    assertThatThrownBy(this::lock).hasMessageContaining("governance mode");
    add("none");
    bed.write("shop", 0, 512);
    bed.backUp("shop");
    assertThat(bed.status().ok()).isTrue();
  }

  @Test
  void anArchivedPackFailsTheBackupTheCheckAndTheStatus() throws IOException {
    add(null);
    bed.backUp("shop", null, null, true);
    List<String> packs = server.keys(bucket, "data");
    proxy.listings = text -> text.replaceAll("(<Key>data/.*?<StorageClass>)STANDARD", "$1GLACIER");
    assertThat(bed.check(false).ok()).as("a class with instant access").isTrue();

    bed.createDisk("mail", 1 << 20);
    proxy.fault =
        line ->
            packs.stream().anyMatch(line::contains)
                ? FaultyProxy.error(403, "InvalidObjectState", "")
                : null;
    assertThat(OpsBed.refusal(() -> bed.backUp("mail"))).isEqualTo("archived");
    assertThat(OpsBed.refusal(() -> bed.check(false))).isEqualTo("archived");
    bed.upkeep();
    assertThat(bed.status().attention())
        .anyMatch(item -> item.urgent() && item.message().contains("archive storage class"));

    proxy.fault = _ -> null;
    bed.backUp("mail");
    bed.upkeep();
    assertThat(bed.check(false).ok()).isTrue();
    assertThat(bed.status().ok()).isTrue();
  }

  @Test
  void anIncompleteListingIsNamedAndIsNoLoss() throws IOException {
    add("3d");
    bed.backUp("shop");
    for (String kind : List.of("keys", "snapshots", "index", "data")) {
      for (String element : List.of("Contents", "Version")) {
        proxy.listings =
            text ->
                text.replaceFirst(
                    "<%1$s>((?!</%1$s>).)*<Key>%2$s/.*?</%1$s>".formatted(element, kind), "");
        assertThatThrownBy(
                element.equals("Version") ? this::lock : () -> bed.backUp("shop"),
                "%s in %s",
                kind,
                element)
            .hasMessageContaining("exists and is not listed");
      }
    }
    for (String result : List.of("ListBucketResult", "ListVersionsResult")) {
      proxy.listings =
          text ->
              text.contains(result)
                  ? text.replace("<IsTruncated>false", "<IsTruncated>true")
                  : text;
      assertThatThrownBy(this::lock).hasMessageContaining("cannot be continued");
    }
    proxy.listings = text -> text;
    assertThat(bed.backUp("shop").uploadedBytes()).isZero();
    assertThat(bed.losses()).isEmpty();
    assertThat(bed.status().ok()).isTrue();
  }

  @Test
  void aReadOnlyKeyChecksAndRestores() throws IOException {
    add(null);
    bed.backUp("shop");
    proxy.fault =
        line -> line.matches("(GET|HEAD) .*") ? null : FaultyProxy.error(403, "AccessDenied", "");
    try (BackupBed other = new BackupBed(folder.resolve("b"))) {
      other.add(server, proxy.location(bucket), null, null);
      assertThat(other.check(true).ok()).isTrue();
      other.restore("shop", null, null, false, null);
      assertThat(other.content("shop")).isEqualTo(bed.content("shop"));
      assertThatThrownBy(() -> other.backUp("shop")).hasMessageContaining("may be read-only");
    }
  }

  @Test
  void aVirtualHostedBucketIsReachedThroughAProxyWithALogin() throws IOException {
    assumeTrue(server.isMinio(), "only MinIO is configured with a domain");
    try (S3Server tls = new S3Server(folder.resolve("tls"), "minio-tls");
        FaultyProxy forward = new FaultyProxy(tls.port());
        BackupBed other =
            new BackupBed(
                folder.resolve("b"),
                Map.of(
                    "HTTPS_PROXY",
                    "http://ann:hunter%402@127.0.0.1:" + forward.port(),
                    "AWS_DEFAULT_REGION",
                    "fr-par"))) {
      tls.bucket("vms", true);
      forward.login = "ann:hunter@2";
      List<String> requests = record(forward);
      String host = S3Server.DOMAIN + ":" + tls.port();
      assertThat(other.add(tls, "s3:https://vms." + host, "3d", null).repository().location())
          .isEqualTo("s3:https://" + host + "/vms");
      other.createDisk("shop", 1 << 20);
      other.write("shop", 0, 1 << 16);
      other.backUp("shop");
      assertThat(other.check(true).ok()).isTrue();
      assertThat(requests).isNotEmpty().allMatch(line -> line.startsWith("CONNECT vms." + host));
      assertThat(other.folder.resolve("home/repositories/offsite.json"))
          .content()
          .contains("fr-par");

      other.ops.call(
          BackupOperations.ADD_REPOSITORY,
          AddRepository.of(BackupBed.REPO, "s3:" + host + "/vms").addressing("path").build());
      assertThat(other.list()).hasSize(1);
      assertThat(requests.getLast()).startsWith("CONNECT " + host);
      forward.login = "ann:changed";
      assertThatThrownBy(other::list)
          .hasMessageContainingAll("HTTPS_PROXY", "valid login")
          .hasMessageNotContaining("hunter");
    }
  }
}
