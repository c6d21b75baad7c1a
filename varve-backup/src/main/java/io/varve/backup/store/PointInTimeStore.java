// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/// A read-only view of a versioned bucket as it was at one time.
public final class PointInTimeStore implements ObjectStore {
  private final S3Store bucket;
  private final Instant time;

  /// The versions of that time, by top-level directory and key.
  private final Map<String, Map<String, S3Store.Version>> directories = new HashMap<>();

  public PointInTimeStore(S3Store bucket, Instant time) {
    this.bucket = bucket;
    this.time = time;
  }

  private synchronized Map<String, S3Store.Version> versions(String directory) {
    return directories.computeIfAbsent(
        directory,
        _ -> {
          Map<String, S3Store.Version> found = new HashMap<>();
          for (S3Store.Version version :
              bucket.versions(directory.equals("config") ? directory : directory + "/")) {
            if (!version.written().isAfter(time)) {
              found.putIfAbsent(version.key(), version);
            }
          }
          found.values().removeIf(S3Store.Version::deleted);
          return found;
        });
  }

  @Override
  public Map<String, Long> list(String directory) {
    Map<String, Long> sizes = new TreeMap<>();
    versions(directory).forEach((key, version) -> sizes.put(key, version.size()));
    return sizes;
  }

  @Override
  public byte @Nullable [] get(String key, long offset, int length) {
    S3Store.Version version = versions(key.split("/", 2)[0]).get(key);
    return version == null ? null : bucket.get(key, version.id(), offset, length);
  }

  @Override
  public void put(String key, ByteBuffer content) {
    throw readOnly();
  }

  @Override
  public void delete(String key) {
    throw readOnly();
  }

  private RefusedException readOnly() {
    return new RefusedException(
        ProblemCode.READ_ONLY,
        "the repository as of " + time + " is read-only",
        "Write backups to another repository.");
  }

  @Override
  public void close() {
    bucket.close();
  }
}
