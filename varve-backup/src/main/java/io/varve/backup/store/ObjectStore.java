// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import java.nio.ByteBuffer;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// The objects of one repository, by keys such as `config` or `data/3f/3f…`.
///
/// Thread-safe. Methods throw a [io.varve.engine.VarveException] that names the cause, with
/// `IO_ERROR` if another attempt may succeed. An unreachable store is never reported as a missing
/// object.

public interface ObjectStore extends AutoCloseable {
  /// The limit of [#get(String)], which reads into memory.
  int LARGEST_OBJECT = 512 << 20;

  /// The sizes of all objects below a top-level directory, by key.
  Map<String, Long> list(String directory);

  static StoreException incompleteListing(String location, String evidence) {
    return new StoreException(
        ProblemCode.IO_ERROR,
        "the listings of %s are incomplete: %s".formatted(location, evidence),
        "Retry. If it persists, upgrade or repair the server; do not run restic prune until then.");
  }

  /// Null if the object does not exist.
  default byte @Nullable [] get(String key) {
    return get(key, 0, LARGEST_OBJECT);
  }

  /// Returns fewer bytes if the object ends earlier, and null if it does not exist.
  byte @Nullable [] get(String key, long offset, int length);

  /// Like [#get(String, long, int)], past this host's page cache. It returns no bytes if the
  /// storage works but cannot read them.
  default byte @Nullable [] readBack(String key, long offset, int length) {
    return get(key, offset, length);
  }

  default void put(String key, byte[] content) {
    put(key, ByteBuffer.wrap(content));
  }

  /// Atomic, and durable when it returns. The caller may then reuse the buffer.
  ///
  /// @param content is backed by an array
  void put(String key, ByteBuffer content);

  /// Does nothing if the object does not exist.
  void delete(String key);

  @Override
  void close();
}
