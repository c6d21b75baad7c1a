// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.file.RecordFolder;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Function;

/// A folder of the home with one small record for each key. These name hosts and sockets, and so
/// are never stored in a pool.
record HomeRecords(RecordFolder folder) {
  HomeRecords(Path path) {
    this(new RecordFolder(path, ""));
  }

  void put(String key, Args record) throws IOException {
    folder.write(RecordFolder.hashed(key), record.encode());
  }

  boolean has(String key) {
    return folder.has(RecordFolder.hashed(key));
  }

  boolean delete(String key) throws IOException {
    return folder.delete(RecordFolder.hashed(key));
  }

  /// Reports each record that cannot be decoded as a warning.
  <T> List<T> all(Context context, Function<Args, T> decoder) throws IOException {
    return folder.all(
        decoder.compose(Args::decode),
        file ->
            context.config().progress().warning(file + " is damaged and was ignored; delete it"));
  }
}
