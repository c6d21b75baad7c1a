// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.FileCache;
import io.varve.backup.restic.Key;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.store.DirectoryStore;
import io.varve.backup.store.ObjectStore;
import io.varve.backup.store.S3Store;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import java.time.Duration;
import java.time.Instant;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// The first contact of a host with a repository.
public final class RepositorySetup {
  /// @param created the repository did not exist
  /// @param lockedUntil if the settings have no period: the end of a lock that another host has set
  public record Added(Repositories.Entry entry, boolean created, @Nullable Instant lockedUntil) {}

  private RepositorySetup() {}

  /// Creates a repository or unlocks an existing one, after proving that the server enforces Object
  /// Lock if the settings need it. The caller stores the entry.
  ///
  /// @param password null to use the key of `known`
  /// @param known the entry that this one replaces; null for none
  public static Added add(
      String name,
      RepositorySettings settings,
      @Nullable String password,
      Repositories.@Nullable Entry known,
      Repository.Environment environment) {
    Connection connection = Connection.to(settings, environment);
    S3Store bucket = connection.bucket();
    Duration lock = settings.lock();
    try (ObjectStore store = connection.store()) {
      String location = settings.location();
      if (settings.asOf() == null) {
        connection.requireClock();
        if (bucket != null && lock != null) {
          Instant now = environment.clock().instant();
          bucket.proveObjectLock(now, ObjectRetention.nextDate(lock, now));
        }
      }
      if (store instanceof DirectoryStore directory && known == null) {
        directory.prepare();
      }
      boolean create = !ResticRepository.exists(store);
      if (create && (known != null || settings.asOf() != null)) {
        throw new NotFoundException(
            ProblemCode.REPOSITORY_NOT_FOUND,
            location
                + (settings.asOf() == null
                    ? " has no repository"
                    : " had no repository at " + settings.asOf()),
            "Check the location. If objects were deleted, read an earlier state with --as-of"
                + " TIME.");
      }
      Key key;
      if (password == null) {
        key = Key.decode(Objects.requireNonNull(known).masterKey());
      } else if (create) {
        key =
            ResticRepository.create(
                store, location, password, environment.host(), environment.clock().instant());
      } else {
        key = ResticRepository.unlock(store, location, password);
      }
      FileCache none = new FileCache(null, environment.warnings());
      String id = new ResticRepository(store, key, location, none).readConfig();
      boolean unlocked =
          !create && known == null && settings.lock() == null && settings.asOf() == null;
      return new Added(
          new Repositories.Entry(name, id, key.encode(), settings),
          create,
          unlocked && bucket != null ? bucket.retention(ResticRepository.CONFIG) : null);
    }
  }
}
