// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.FileCache;
import io.varve.backup.restic.Key;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.SharedLock;
import io.varve.backup.store.DirectoryStore;
import io.varve.backup.store.HttpProxy;
import io.varve.backup.store.ObjectStore;
import io.varve.backup.store.OutageRetry;
import io.varve.backup.store.PointInTimeStore;
import io.varve.backup.store.S3Settings;
import io.varve.backup.store.S3Store;
import io.varve.image.threads.RateLimiter;
import io.varve.image.threads.Throttle;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/// The store of a repository. Thread-safe.
///
/// @param bucket null for a directory
/// @param environment its progress shows an outage of the store
record Connection(ObjectStore store, @Nullable S3Store bucket, Repository.Environment environment) {
  /// By location and rate, because all connections of a process to a repository share its limit.
  private static final Map<List<Object>, Throttle> THROTTLES = new ConcurrentHashMap<>();

  static Connection to(RepositorySettings settings, Repository.Environment given) {
    Throttle throttle = throttle(settings.location(), settings.rate());
    S3Settings s3 = settings.s3();
    if (s3 == null) {
      return new Connection(
          new DirectoryStore(Path.of(settings.location()), throttle, settings.autoPrune()),
          null,
          given);
    }
    OutageRetry outages = new OutageRetry(given.clock(), given.progress(), given.warnings());
    S3Store bucket = new S3Store(s3, HttpProxy.of(s3, given.variables()), throttle, outages);
    Instant asOf = settings.asOf();
    return new Connection(
        asOf == null ? bucket : new PointInTimeStore(bucket, asOf),
        bucket,
        new Repository.Environment(
            given.clock(), given.host(), given.variables(), outages, given.warnings()));
  }

  private static Throttle throttle(String location, long rate) {
    if (rate == 0) {
      return Throttle.NONE;
    }
    Throttle shared =
        THROTTLES.computeIfAbsent(
            List.of(location, rate), _ -> RateLimiter.throttle(rate, Thread::sleep));
    // In slices, so that a small upload does not wait for the whole pack of another one.
    long slice = Math.max(1, rate / 10);
    return bytes -> {
      for (long left = bytes; left > 0; left -= slice) {
        shared.take(Math.min(left, slice));
      }
    };
  }

  /// @param cache null for none
  ResticRepository files(Repositories.Entry entry, @Nullable Path cache) {
    return new ResticRepository(
        store,
        Key.decode(entry.masterKey()),
        entry.settings().location(),
        new FileCache(cache, environment.warnings()));
  }

  /// Takes restic's shared lock.
  SharedLock lock(ResticRepository files) {
    requireClock();
    return SharedLock.acquire(
        files, environment.clock(), environment.host(), environment.warnings());
  }

  void requireClock() {
    if (bucket != null) {
      bucket.requireClock(environment.clock());
    }
  }

  void requireNotArchived() {
    if (bucket != null) {
      bucket.requireNotArchived();
    }
  }
}
