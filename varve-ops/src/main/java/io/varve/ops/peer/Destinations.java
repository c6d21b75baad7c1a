// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.peer;

import io.varve.api.ApiException;
import io.varve.engine.file.RepositoryFolder;
import io.varve.engine.replica.Destination;
import io.varve.engine.text.Names;
import io.varve.image.words.ShellWord;
import java.nio.file.Path;

/// Checks the destinations that requests name.
public final class Destinations {
  private Destinations() {}

  public static Destination parse(String text) {
    return checked(Destination.read(text).orElseThrow(() -> invalid(text)));
  }

  public static Destination ofRepository(String name) {
    return checked(Destination.repository(name));
  }

  /// The name of the repository to write to.
  public static String repository(Destination to) {
    if (to.disk() != null) {
      throw ApiException.usage(
          "a backup has the name of its VM or disk",
          "name only the repository: " + Destination.repository(to.name()));
    }
    return to.name();
  }

  private static Destination checked(Destination to) {
    Names.check(to.isRepository() ? "repository" : "pool", to.name());
    String disk = to.disk();
    if (disk != null) {
      Names.check("disk", disk);
    }
    return to;
  }

  private static ApiException invalid(String text) {
    return text.startsWith("/") || text.startsWith(".")
        ? ApiException.usage(
            "the destination must be a pool, but '" + text + "' is a directory",
            text.indexOf(0) < 0 && RepositoryFolder.isAt(Path.of(text))
                ? RepositoryFolder.advice(Path.of(text))
                : "create a pool there and send to it: varve pool create copies "
                    + ShellWord.of(text))
        : ApiException.usage(
            "'" + text + "' is not a valid destination",
            "write POOL, HOST:POOL or USER@HOST:POOL, such as backup:main; or repo::NAME");
  }
}
