// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import io.varve.backup.Repositories;
import io.varve.backup.RepositorySettings;
import io.varve.backup.store.DirectoryStore;
import io.varve.image.threads.Throttle;
import java.nio.file.Path;

/// Creates a repository without the cost of a key derivation. Only its master key opens it.
public final class PasswordlessRepository {
  private PasswordlessRepository() {}

  public static Repositories.Entry create(RepositorySettings settings) {
    DirectoryStore store = new DirectoryStore(Path.of(settings.location()), Throttle.NONE);
    store.prepare();
    byte[] keyFile = {1};
    String id = Id.of(keyFile).toString();
    store.put("keys/" + id, keyFile);
    Key key = Key.generate();
    store.put(
        ResticRepository.CONFIG,
        key.seal(Json.bytes(Json.object().put("version", 2).put("id", id))));
    return new Repositories.Entry("safe", id, key.encode(), settings);
  }
}
