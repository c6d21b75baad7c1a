// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeParseException;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CancellationException;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.awscore.exception.AwsServiceException;
import software.amazon.awssdk.core.exception.AbortedException;
import software.amazon.awssdk.core.exception.RetryableException;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.core.sync.ResponseTransformer;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.GetObjectRequest;
import software.amazon.awssdk.services.s3.model.GetObjectResponse;
import software.amazon.awssdk.services.s3.model.ListObjectVersionsResponse;
import software.amazon.awssdk.services.s3.model.ListObjectsV2Response;
import software.amazon.awssdk.services.s3.model.ObjectLockMode;
import software.amazon.awssdk.services.s3.model.ObjectLockRetention;
import software.amazon.awssdk.services.s3.model.ObjectLockRetentionMode;
import software.amazon.awssdk.services.s3.model.PutObjectRequest;

/// A repository in an S3 bucket. Nothing outside this class and its two helpers loads the AWS SDK.
public final class S3Store implements ObjectStore {
  /// restic's locks and the retention dates depend on the clock.
  private static final Duration LARGEST_SKEW = Duration.ofMinutes(5);

  /// A socket has no timeout for writes, so an upload gets this long plus a second for each
  /// [#SLOWEST_RATE] bytes.
  private static final Duration UPLOAD_TIMEOUT = Duration.ofMinutes(5);

  private static final long SLOWEST_RATE = 8 << 10;

  /// One version of an object.
  ///
  /// @param deleted it is a delete marker
  public record Version(
      String key, String id, long size, Instant written, boolean latest, boolean deleted) {}

  private final S3Settings settings;
  private final String bucket;
  private final String prefix;
  private final S3Client client;
  private volatile @Nullable Instant retainUntil;

  public S3Store(S3Settings settings, Throttle throttle) {
    this.settings = settings;
    this.bucket = settings.location().bucket();
    this.prefix = settings.location().prefix();
    this.client = S3Clients.create(settings, throttle);
  }

  /// Puts all further uploads except restic's locks under Object Lock in compliance mode.
  public void retainUploadsUntil(Instant date) {
    retainUntil = date;
  }

  private <T> T call(String action, Supplier<T> request) {
    try {
      return request.get();
    } catch (AbortedException _) {
      throw new CancellationException("the request was interrupted");
    } catch (SdkException | UncheckedIOException e) {
      throw S3Errors.of(settings, action, e);
    }
  }

  /// Fails if the server's clock differs from `clock`. The SDK would silently compensate.
  public void requireClock(InstantSource clock) {
    Instant before = clock.instant();
    String date =
        call(
                "list the bucket",
                () ->
                    client.listObjectsV2(
                        list -> list.bucket(bucket).prefix(prefix + "config").maxKeys(1)))
            .sdkHttpResponse()
            .firstMatchingHeader("Date")
            .orElse("");
    Instant server;
    try {
      server = ZonedDateTime.parse(date, DateTimeFormatter.RFC_1123_DATE_TIME).toInstant();
    } catch (DateTimeParseException e) {
      throw new StoreException(
          ProblemCode.WRONG_CLOCK,
          settings.location() + " does not report its time",
          "Check that no proxy removes the Date header.",
          e);
    }
    if (server.isBefore(before.minus(LARGEST_SKEW))
        || server.isAfter(clock.instant().plus(LARGEST_SKEW))) {
      throw new StoreException(
          ProblemCode.WRONG_CLOCK,
          "the clock of this host shows %s, and that of %s shows %s"
              .formatted(before.truncatedTo(ChronoUnit.SECONDS), settings.location(), server),
          "Correct the clock, for example with timedatectl set-ntp true.");
    }
  }

  @Override
  public Map<String, Long> list(String directory) {
    return call(
        "list " + directory,
        () -> {
          Map<String, Long> sizes = new TreeMap<>();
          for (ListObjectsV2Response page :
              client.listObjectsV2Paginator(
                  list -> list.bucket(bucket).prefix(prefix + directory + "/"))) {
            page.contents().forEach(each -> sizes.put(relative(each.key()), each.size()));
          }
          return sizes;
        });
  }

  private String relative(String key) {
    return key.substring(prefix.length());
  }

  /// All versions and delete markers of the keys that begin with `start`. Of one key, newer
  /// versions precede older ones.
  public List<Version> versions(String start) {
    return call(
        "list the versions of " + start,
        () -> {
          List<Version> all = new ArrayList<>();
          for (ListObjectVersionsResponse page :
              client.listObjectVersionsPaginator(
                  list -> list.bucket(bucket).prefix(prefix + start))) {
            page.versions()
                .forEach(each ->
                    all.add(
                        new Version(
                            relative(each.key()),
                            each.versionId(),
                            each.size(),
                            each.lastModified(),
                            Boolean.TRUE.equals(each.isLatest()),
                            false)));
            page.deleteMarkers()
                .forEach(each ->
                    all.add(
                        new Version(
                            relative(each.key()),
                            each.versionId(),
                            0,
                            each.lastModified(),
                            Boolean.TRUE.equals(each.isLatest()),
                            true)));
          }
          all.sort(
              Comparator.comparing(Version::written).thenComparing(Version::latest).reversed());
          return all;
        });
  }

  @Override
  public byte @Nullable [] get(String key, long offset, int length) {
    return get(key, null, offset, length);
  }

  /// @param version null for the latest
  public byte @Nullable [] get(String key, @Nullable String version, long offset, int length) {
    boolean whole = offset == 0 && length == LARGEST_OBJECT;
    GetObjectRequest request =
        GetObjectRequest.builder()
            .bucket(bucket)
            .key(prefix + key)
            .versionId(version)
            .range(whole ? null : "bytes=%d-%d".formatted(offset, offset + length - 1))
            .build();
    return call(
            "read " + key,
            () -> {
              try {
                return Optional.of(client.getObject(request, body(length)));
              } catch (AwsServiceException e) {
                if (e.statusCode() == 416) {
                  return Optional.of(new byte[0]);
                }
                if (Set.of("NoSuchKey", "NoSuchVersion").contains(S3Errors.code(e))) {
                  return Optional.<byte[]>empty();
                }
                throw e;
              }
            })
        .orElse(null);
  }

  /// A connection that ends early is retried, and must not pass for a truncated object.
  private static ResponseTransformer<GetObjectResponse, byte[]> body(int limit) {
    return (response, in) -> {
      try {
        byte[] content = in.readNBytes(limit);
        Long announced = response.contentLength();
        if (announced != null && content.length < Math.min(announced, limit)) {
          throw new IOException("the response ended early");
        }
        return content;
      } catch (IOException e) {
        throw RetryableException.create("cannot read the response", e);
      }
    };
  }

  @Override
  public void put(String key, ByteBuffer content) {
    put(key, content, key.startsWith("locks/") ? null : retainUntil);
  }

  /// Returns the id of the new version, if the bucket has versions.
  private Optional<String> put(String key, ByteBuffer content, @Nullable Instant until) {
    PutObjectRequest.Builder request =
        PutObjectRequest.builder()
            .bucket(bucket)
            .key(prefix + key)
            // AWS requires it with Object Lock.
            .contentMD5(Base64.getEncoder().encodeToString(Digests.of("MD5", content)))
            .overrideConfiguration(each ->
                each.apiCallAttemptTimeout(
                    UPLOAD_TIMEOUT.plusSeconds(content.remaining() / SLOWEST_RATE)));
    if (until != null) {
      request.objectLockMode(ObjectLockMode.COMPLIANCE).objectLockRetainUntilDate(until);
    }
    RequestBody body =
        RequestBody.fromContentProvider(
            () ->
                new ByteArrayInputStream(
                    content.array(),
                    content.arrayOffset() + content.position(),
                    content.remaining()),
            content.remaining(),
            "application/octet-stream");
    return Optional.ofNullable(
        call("write " + key, () -> client.putObject(request.build(), body)).versionId());
  }

  @Override
  public void delete(String key) {
    call("delete " + key, () -> client.deleteObject(each -> each.bucket(bucket).key(prefix + key)));
  }

  /// The end of a version's retention in compliance mode; null if it has none.
  public @Nullable Instant retention(String key, String version) {
    return call(
            "read the retention of " + key,
            () -> {
              try {
                return Optional.ofNullable(
                    client
                        .getObjectRetention(
                            each -> each.bucket(bucket).key(prefix + key).versionId(version))
                        .retention());
              } catch (AwsServiceException e) {
                if (S3Errors.code(e).contains("ObjectLockConfiguration")) {
                  return Optional.<ObjectLockRetention>empty();
                }
                throw e;
              }
            })
        .filter(retention -> retention.mode() == ObjectLockRetentionMode.COMPLIANCE)
        .map(ObjectLockRetention::retainUntilDate)
        .orElse(null);
  }

  /// The end of the latest version's retention; null if it has none, or if the access key may not
  /// read it.
  public @Nullable Instant retention(String key) {
    return call(
            "read " + key, () -> client.headObject(each -> each.bucket(bucket).key(prefix + key)))
        .objectLockRetainUntilDate();
  }

  /// Sets or extends a version's retention in compliance mode.
  public void retain(String key, String version, Instant until) {
    call(
        "lock " + key,
        () ->
            client.putObjectRetention(each ->
                each.bucket(bucket)
                    .key(prefix + key)
                    .versionId(version)
                    .retention(retention ->
                        retention
                            .mode(ObjectLockRetentionMode.COMPLIANCE)
                            .retainUntilDate(until))));
  }

  /// Locks a test object briefly, extends its lock, and tries to delete it.
  ///
  /// @throws RefusedException if the server does not enforce the lock
  public void proveObjectLock(Instant now) {
    String key = "varve-lock-test";
    byte[] content = "Varve tested Object Lock with this object.\n".getBytes(UTF_8);
    Instant until = now.plus(LARGEST_SKEW.multipliedBy(2)).truncatedTo(ChronoUnit.SECONDS);
    String version;
    try {
      version =
          put(key, ByteBuffer.wrap(content), until)
              .orElseThrow(() -> notEnforced("it keeps no versions"));
    } catch (StoreException e) {
      throw e.code() == ProblemCode.NOT_ALLOWED_HERE ? notEnforced(e.reason()) : e;
    }
    Instant later = until.plusSeconds(60);
    retain(key, version, later);
    if (!later.equals(retention(key, version))) {
      throw notEnforced("it does not store retention dates");
    }
    call(
        "test Object Lock",
        () -> {
          try {
            client.deleteObject(each -> each.bucket(bucket).key(prefix + key).versionId(version));
          } catch (AwsServiceException e) {
            // A refusal is the expected answer, and its code differs between servers.
            if (e.statusCode() >= 500 || e.statusCode() == 429) {
              throw e;
            }
          }
          return true;
        });
    if (!Arrays.equals(content, get(key, version, 0, LARGEST_OBJECT))) {
      throw notEnforced("it deleted a locked object");
    }
    delete(key);
  }

  private RefusedException notEnforced(String evidence) {
    return new RefusedException(
        ProblemCode.NOT_LOCKED,
        "the bucket '%s' does not enforce Object Lock: %s".formatted(bucket, evidence),
        "Create a bucket with Object Lock enabled, or omit --lock.");
  }

  @Override
  public void close() {
    client.close();
  }
}
