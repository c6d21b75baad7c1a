// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Json;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.store.S3Store;
import io.varve.engine.file.RecordFolder;
import java.io.IOException;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Whether a repository's bucket keeps the objects that a prune deletes, as Backblaze B2 does by
/// default. The provider bills them until a lifecycle rule expires them.
public record OldVersions(Repositories home, Repositories.Entry entry) {
  private static final String RECORD = "old-versions";

  /// @param unreadable the access key may not read the lifecycle rules, or the server has none
  /// @param pruned a prune has left such objects
  public record Unexpired(boolean unreadable, boolean pruned) {}

  private RecordFolder folder() {
    return new RecordFolder(home.cache(entry), "");
  }

  /// The result of the last [#check]; null if deleted objects disappear in the end.
  public @Nullable Unexpired last() throws IOException {
    return Inventory.read(
        folder(),
        RECORD,
        json ->
            new Unexpired(
                json.path("unreadable").asBoolean(false), json.path("pruned").asBoolean(false)));
  }

  /// Asks the bucket, and returns true if it keeps old versions, even if only for a time.
  ///
  /// @param pruned a prune has just deleted objects
  public boolean check(Repository.Environment environment, boolean pruned) throws IOException {
    if (entry.settings().s3() == null || entry.settings().asOf() != null) {
      return false;
    }
    Connection connection = Connection.to(entry.settings(), environment);
    try (S3Store bucket = Objects.requireNonNull(connection.bucket())) {
      S3Store.Versioning versioning = bucket.versioning(ResticRepository.CONFIG);
      Unexpired before = last();
      Unexpired now =
          new Unexpired(
              versioning == S3Store.Versioning.UNKNOWN_EXPIRY,
              pruned || (before != null && before.pruned));
      if (versioning == S3Store.Versioning.OFF || versioning == S3Store.Versioning.EXPIRING) {
        folder().delete(RECORD);
      } else if (!now.equals(before)) {
        folder()
            .write(
                RECORD,
                Json.object()
                    .put("unreadable", now.unreadable)
                    .put("pruned", now.pruned)
                    .toString());
      }
      return versioning != S3Store.Versioning.OFF;
    }
  }
}
