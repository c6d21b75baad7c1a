// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.store.S3Settings;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import java.time.Duration;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

/// How this host reaches and uses a repository. The text form contains no secret.
///
/// @param location an absolute path, or an [S3Location]
/// @param s3 null for a directory
/// @param lock the least time for which objects stay under Object Lock; null for none
/// @param rate the limit for uploads in bytes per second; 0 for none
/// @param asOf read the bucket as it was then, and write nothing; null for the present
/// @param prunePassword the password for the `restic prune` that upkeep runs; null if it runs none
/// @param verify the period in which upkeep reads all data back; zero for never
public record RepositorySettings(
    String location,
    @Nullable S3Settings s3,
    @Nullable Duration lock,
    long rate,
    @Nullable Instant asOf,
    @Nullable String prunePassword,
    Duration verify) {
  /// Below this rate, uploads would time out.
  public static final long LOWEST_RATE = 64 << 10;

  public RepositorySettings {
    if (s3 == null && (lock != null || asOf != null)) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "a directory has neither Object Lock nor earlier versions",
          "Use --lock and --as-of only with an S3 bucket.");
    }
  }

  /// A provider may bill the traffic, so a bucket is not read back by default.
  public static Duration defaultVerify(@Nullable S3Settings s3) {
    return s3 == null ? Duration.ofDays(30) : Duration.ZERO;
  }

  /// Without automatic pruning, and with the default verification.
  public RepositorySettings(
      String location,
      @Nullable S3Settings s3,
      @Nullable Duration lock,
      long rate,
      @Nullable Instant asOf) {
    this(location, s3, lock, rate, asOf, null, defaultVerify(s3));
  }

  public boolean autoPrune() {
    return prunePassword != null && asOf == null;
  }

  public RepositorySettings withPrunePassword(@Nullable String changed) {
    return new RepositorySettings(location, s3, lock, rate, asOf, changed, verify);
  }

  public RepositorySettings withVerify(Duration changed) {
    return new RepositorySettings(location, s3, lock, rate, asOf, prunePassword, changed);
  }

  @Override
  public String toString() {
    return "RepositorySettings[" + location + "]";
  }

  /// @param changed null keeps the present value
  public RepositorySettings withAsOf(@Nullable Instant changed) {
    return changed == null
        ? this
        : new RepositorySettings(location, s3, lock, rate, changed, prunePassword, verify);
  }

  public RepositorySettings withRate(long changed) {
    return new RepositorySettings(location, s3, lock, changed, asOf, prunePassword, verify);
  }
}
