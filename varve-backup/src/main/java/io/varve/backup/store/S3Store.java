// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.image.threads.Throttle;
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
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.awscore.exception.AwsServiceException;
import software.amazon.awssdk.core.exception.AbortedException;
import software.amazon.awssdk.core.exception.RetryableException;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.core.sync.ResponseTransformer;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.ExpirationStatus;
import software.amazon.awssdk.services.s3.model.GetObjectRequest;
import software.amazon.awssdk.services.s3.model.GetObjectResponse;
import software.amazon.awssdk.services.s3.model.LifecycleRule;
import software.amazon.awssdk.services.s3.model.LifecycleRuleFilter;
import software.amazon.awssdk.services.s3.model.ListObjectVersionsResponse;
import software.amazon.awssdk.services.s3.model.ListObjectsV2Response;
import software.amazon.awssdk.services.s3.model.ObjectLockMode;
import software.amazon.awssdk.services.s3.model.ObjectLockRetention;
import software.amazon.awssdk.services.s3.model.ObjectLockRetentionMode;
import software.amazon.awssdk.services.s3.model.PutObjectRequest;
import software.amazon.awssdk.services.s3.model.S3Object;

/// A repository in an S3 bucket. Nothing outside this class and its helpers loads the AWS SDK.
public final class S3Store implements ObjectStore {
  /// restic's locks and the retention dates depend on the clock.
  private static final Duration LARGEST_SKEW = Duration.ofMinutes(5);

  /// A socket has no timeout for writes, so an upload gets this long plus a second for each
  /// [#SLOWEST_RATE] bytes.
  private static final Duration UPLOAD_TIMEOUT = Duration.ofMinutes(5);

  private static final long SLOWEST_RATE = 8 << 10;

  private static final Set<String> ARCHIVE_CLASSES = Set.of("GLACIER", "DEEP_ARCHIVE", "ARCHIVE");
  private static final int ARCHIVE_PROBES = 16;

  /// One version of an object.
  ///
  /// @param deleted it is a delete marker
  public record Version(
      String key, String id, long size, Instant written, boolean latest, boolean deleted) {}

  /// What becomes of a deleted object.
  public enum Versioning {
    OFF,
    /// It stays until a lifecycle rule expires it.
    EXPIRING,
    PERMANENT,
    /// It stays, and the lifecycle rules cannot be read.
    UNKNOWN_EXPIRY
  }

  private final S3Settings settings;
  private final String bucket;
  private final String prefix;
  private final S3Client client;
  private final @Nullable HttpProxy proxy;
  private final OutageRetry outages;

  /// The keys that a listing has shown in an archive class.
  private final Set<String> archived = ConcurrentHashMap.newKeySet();

  private volatile @Nullable Instant retainUntil;

  public S3Store(
      S3Settings settings, @Nullable HttpProxy proxy, Throttle throttle, OutageRetry outages) {
    this.proxy = proxy;
    this.outages = outages;
    this.settings = settings;
    this.bucket = settings.location().bucket();
    this.prefix = settings.location().prefix();
    this.client = S3Clients.create(settings, proxy, throttle);
  }

  /// Puts all further uploads except restic's locks under Object Lock in compliance mode.
  public void retainUploadsUntil(Instant date) {
    retainUntil = date;
  }

  /// restic's locks have their own refresh, and their removal must not delay a cancellation.
  ///
  /// @param permission that the request needs, without `s3:`
  private <T> T call(String verb, String key, String permission, Supplier<T> request) {
    Supplier<T> attempt = () -> attempt(verb + " " + key, permission, request);
    return key.startsWith("locks/")
        ? attempt.get()
        : outages.call(key.startsWith("data/") && Set.of("read", "write").contains(verb), attempt);
  }

  private <T> T attempt(String action, String permission, Supplier<T> request) {
    try {
      return request.get();
    } catch (AbortedException _) {
      throw new CancellationException("the request was interrupted");
    } catch (SdkException | UncheckedIOException e) {
      throw S3Errors.of(settings, proxy, action, permission, e);
    }
  }

  /// Fails if the server's clock differs from `clock`. The SDK would silently compensate.
  public void requireClock(InstantSource clock) {
    Instant before = clock.instant();
    String date =
        call(
                "list",
                "the bucket",
                "ListBucket",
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
        "list",
        directory,
        "ListBucket",
        () -> {
          Map<String, Long> sizes = new TreeMap<>();
          Set<String> tokens = new HashSet<>();
          for (ListObjectsV2Response page :
              client.listObjectsV2Paginator(
                  list -> list.bucket(bucket).prefix(prefix + directory + "/"))) {
            for (S3Object each : page.contents()) {
              sizes.put(relative(each.key()), each.size());
              if (ARCHIVE_CLASSES.contains(
                  String.valueOf(each.storageClassAsString()).toUpperCase(Locale.ROOT))) {
                archived.add(relative(each.key()));
              }
            }
            // The SDK would end a truncated listing that has no token.
            String token = Objects.requireNonNullElse(page.nextContinuationToken(), "");
            if (token.isEmpty() ? Boolean.TRUE.equals(page.isTruncated()) : !tokens.add(token)) {
              throw S3Errors.incompleteListing(settings, directory);
            }
          }
          return sizes;
        });
  }

  /// Fails with `ARCHIVED` if the listings so far had an archived object. It reads a sample,
  /// because some servers give such a name to a class with instant access.
  public void requireNotArchived() {
    archived.stream().limit(ARCHIVE_PROBES).forEach(key -> get(key, 0, 1));
    archived.clear();
  }

  private String relative(String key) {
    return key.substring(prefix.length());
  }

  /// All versions and delete markers of the keys that begin with `start`. Of one key, newer
  /// versions precede older ones.
  public List<Version> versions(String start) {
    return call(
        "list the versions of",
        start,
        "ListBucketVersions",
        () -> {
          List<Version> all = new ArrayList<>();
          Set<String> markers = new HashSet<>();
          for (ListObjectVersionsResponse page :
              client.listObjectVersionsPaginator(
                  list -> list.bucket(bucket).prefix(prefix + start))) {
            if (Boolean.TRUE.equals(page.isTruncated())
                && !markers.add(page.nextKeyMarker() + " " + page.nextVersionIdMarker())) {
              throw S3Errors.incompleteListing(settings, start);
            }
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
            "read",
            key,
            version == null ? "GetObject" : "GetObjectVersion",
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
        call(
                "write",
                key,
                until == null ? "PutObject" : "PutObject and s3:PutObjectRetention",
                () -> client.putObject(request.build(), body))
            .versionId());
  }

  @Override
  public void delete(String key) {
    call(
        "delete",
        key,
        "DeleteObject",
        () -> client.deleteObject(each -> each.bucket(bucket).key(prefix + key)));
  }

  /// The end of a version's retention in compliance mode; null if it has none.
  public @Nullable Instant retention(String key, String version) {
    return retention(key, version, ObjectLockRetentionMode.COMPLIANCE);
  }

  private @Nullable Instant retention(String key, String version, ObjectLockRetentionMode mode) {
    return call(
            "read the retention of",
            key,
            "GetObjectRetention",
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
        .filter(retention -> retention.mode() == mode)
        .map(ObjectLockRetention::retainUntilDate)
        .orElse(null);
  }

  /// The end of the latest version's retention; null if it has none, or if the access key may not
  /// read it.
  public @Nullable Instant retention(String key) {
    return call(
            "read",
            key,
            "GetObject",
            () -> client.headObject(each -> each.bucket(bucket).key(prefix + key)))
        .objectLockRetainUntilDate();
  }

  /// @param key of an object that exists. Its version id needs no further permission
  public Versioning versioning(String key) {
    String version =
        call(
                "read",
                key,
                "GetObject",
                () -> client.headObject(each -> each.bucket(bucket).key(prefix + key)))
            .versionId();
    if (version == null || version.equals("null")) {
      return Versioning.OFF;
    }
    return call(
        "read",
        "the lifecycle rules",
        "GetLifecycleConfiguration",
        () -> {
          try {
            return client
                    .getBucketLifecycleConfiguration(each -> each.bucket(bucket))
                    .rules()
                    .stream()
                    .anyMatch(this::expiresOldPacks)
                ? Versioning.EXPIRING
                : Versioning.PERMANENT;
          } catch (AwsServiceException e) {
            if (S3Errors.code(e).equals("NoSuchLifecycleConfiguration")) {
              return Versioning.PERMANENT;
            }
            if (Set.of(400, 401, 403, 404, 405, 501).contains(e.statusCode())) {
              return Versioning.UNKNOWN_EXPIRY;
            }
            throw e;
          }
        });
  }

  @SuppressWarnings("deprecation") // Servers still return the prefix of a rule without a filter.
  private boolean expiresOldPacks(LifecycleRule rule) {
    LifecycleRuleFilter filter = rule.filter();
    String start =
        filter == null
            ? rule.prefix()
            : filter.and() == null ? filter.prefix() : filter.and().prefix();
    return rule.status() == ExpirationStatus.ENABLED
        && rule.noncurrentVersionExpiration() != null
        && (filter == null
            || (filter.tag() == null && (filter.and() == null || filter.and().tags().isEmpty())))
        && (prefix + "data/").startsWith(Objects.toString(start, ""));
  }

  /// Sets or extends a version's retention in compliance mode.
  ///
  /// @throws RefusedException if a retention in governance mode prevents it. Varve does not
  ///   override that
  public void retain(String key, String version, Instant until) {
    try {
      putRetention(key, version, until);
    } catch (StoreException e) {
      Instant governed =
          e.code() == ProblemCode.IO_ERROR
              ? null
              : retention(key, version, ObjectLockRetentionMode.GOVERNANCE);
      if (governed == null) {
        throw e;
      }
      throw new RefusedException(
          ProblemCode.NOT_LOCKED,
          "%s: a default retention in governance mode holds %s until %s, and the server refuses compliance mode for it"
              .formatted(settings.location(), key, governed.truncatedTo(ChronoUnit.SECONDS)),
          "Remove the bucket's default retention, or set its mode to compliance. To rely on it"
              + " instead, add the repository with --lock none.",
          e);
    }
  }

  private void putRetention(String key, String version, Instant until) {
    call(
        "lock",
        key,
        "PutObjectRetention",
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
  /// @param date until which the repository's objects would be locked now
  /// @throws RefusedException if the server does not enforce the lock
  public void proveObjectLock(Instant now, Instant date) {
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
        "test",
        "Object Lock",
        "DeleteObjectVersion",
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
    // Like the objects that restic writes, this one gets the bucket's default retention.
    String plain = put(key, ByteBuffer.wrap(content), null).orElse(version);
    delete(key);
    if (retention(key, plain, ObjectLockRetentionMode.GOVERNANCE) != null) {
      retain(key, plain, date);
    }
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
