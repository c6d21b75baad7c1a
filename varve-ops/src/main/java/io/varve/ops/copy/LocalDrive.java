// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.backup.Repositories;
import io.varve.engine.NotFoundException;
import io.varve.engine.RefusedException;
import io.varve.engine.file.Presence;
import io.varve.engine.file.RepositoryFolder;
import io.varve.engine.replica.Destination;
import io.varve.image.words.ShellWord;
import io.varve.ops.OperationContext;
import io.varve.ops.repository.RepositoryAccess;
import java.io.IOException;
import java.util.Optional;

/// A pool of this host, or a repository in a directory, as it is now.
///
/// @param place without a disk
/// @param add the command that adds what is there instead; empty unless that is an unknown drive
public record LocalDrive(Destination place, Presence presence, String add) {

  /// Empty for another host, a bucket, and a name that this home cannot resolve.
  public static Optional<LocalDrive> of(OperationContext context, Destination to) {
    Destination place = to.withoutDisk();
    if (place.isRepository()) {
      return repository(RepositoryAccess.of(context), place);
    }
    if (!place.isLocalPool() || !context.internals().poolNames().contains(place.name())) {
      return Optional.empty();
    }
    Presence presence = context.internals().inspection().presence(place.name());
    String path = ShellWord.of(presence.path());
    return Optional.of(
        new LocalDrive(
            place,
            presence,
            switch (presence.state()) {
              case UNKNOWN -> "varve pool rescan " + path;
              case BLANK ->
                  RepositoryFolder.isAt(presence.path())
                      ? "varve repo add NAME %s --password-file FILE".formatted(path)
                      : "varve pool create NAME " + path;
              default -> "";
            }));
  }

  private static Optional<LocalDrive> repository(Repositories home, Destination place) {
    try {
      Repositories.Entry entry = home.get(place.name());
      if (entry.settings().s3() != null) {
        return Optional.empty();
      }
      Presence presence = home.presence(entry);
      return Optional.of(
          new LocalDrive(
              place, presence, presence.isUnknownDrive() ? home.commandToAdd(entry) : ""));
    } catch (IOException | NotFoundException | RefusedException _) {
      // The checks and every use of the repository report a record that cannot be read.
      return Optional.empty();
    }
  }

  /// Empty unless the destination is a drive of this host that is not connected.
  public static Optional<LocalDrive> absent(OperationContext context, Destination to) {
    return of(context, to).filter(drive -> !drive.presence.isPresent());
  }

  public String describe() {
    return presence.describe(place.isRepository() ? "repository" : "pool");
  }

  /// A sentence to append to a fix; empty unless an unknown drive is connected.
  public String adviceToAdd() {
    return add.isEmpty()
        ? ""
        : " To use the unknown drive too, add it, and then name it in --to of 'varve vm protect': "
            + add;
  }
}
