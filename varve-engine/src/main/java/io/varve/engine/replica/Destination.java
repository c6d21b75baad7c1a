// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.replica;

import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Where replicas or backups are stored. `toString` returns the text that users write and that
/// pools store.
public sealed interface Destination {
  /// Of the pool or the repository.
  String name();

  /// The name of one replica, or of the backups of one VM or disk; null for the whole destination.
  @Nullable String disk();

  Destination withDisk(@Nullable String disk);

  default Destination withoutDisk() {
    return withDisk(null);
  }

  default boolean isLocalPool() {
    return this instanceof LocalPool;
  }

  default boolean isRemotePool() {
    return this instanceof RemotePool;
  }

  default boolean isRepository() {
    return this instanceof Repository;
  }

  /// Empty if the text has none of the three forms. It does not check the names.
  static Optional<Destination> read(String text) {
    Matcher repository = Repository.TEXT.matcher(text);
    if (repository.matches()) {
      return Optional.of(new Repository(repository.group(1), repository.group(2)));
    }
    Matcher url = RemotePool.URL.matcher(text);
    if (url.matches()) {
      return Optional.of(new RemotePool(url.group(1), url.group(2), url.group(3), url.group(4)));
    }
    Matcher pool = RemotePool.OPTIONAL_HOST.matcher(text);
    if (!pool.matches()) {
      return Optional.empty();
    }
    return Optional.of(
        pool.group(1) == null
            ? new LocalPool(pool.group(2), pool.group(3))
            : new RemotePool(pool.group(1), null, pool.group(2), pool.group(3)));
  }

  /// The repository that a destination or a backup's address names. Empty for any other text, such
  /// as a label that a Java program has stored.
  static Optional<Repository> repositoryIn(String address) {
    Matcher repository = Repository.START.matcher(address);
    return repository.lookingAt() ? Optional.of(repository(repository.group(1))) : Optional.empty();
  }

  static Repository repository(String name) {
    return new Repository(name, null);
  }

  private static String path(String name, @Nullable String disk) {
    return disk == null ? name : name + "/" + disk;
  }

  /// `POOL[/DISK]`: a pool of this home.
  record LocalPool(String name, @Nullable String disk) implements Destination {
    @Override
    public LocalPool withDisk(@Nullable String other) {
      return new LocalPool(name, other);
    }

    @Override
    public String toString() {
      return path(name, disk);
    }
  }

  /// `[USER@]HOST:POOL[/DISK]` or `ssh://[USER@]HOST[:PORT]/POOL[/DISK]`: a pool behind ssh.
  ///
  /// @param host with its user, if any. [#read] accepts none that ssh could take for an option
  /// @param port null for ssh's default
  record RemotePool(String host, @Nullable String port, String name, @Nullable String disk)
      implements Destination {
    private static final String HOST = "(?:\\w[\\w.-]*@)?(?:\\w[\\w.-]*|\\[[0-9a-fA-F:.%\\w]+\\])";
    private static final Pattern URL =
        Pattern.compile("ssh://(" + HOST + ")(?::(\\d{1,5}))?/([^/]+)(?:/([^/]+))?/?");
    private static final Pattern OPTIONAL_HOST =
        Pattern.compile("(?:(" + HOST + "):)?([^/:]+)(?:/([^/:]+))?/?");

    @Override
    public RemotePool withDisk(@Nullable String other) {
      return new RemotePool(host, port, name, other);
    }

    @Override
    public String toString() {
      return (port == null ? host + ":" : "ssh://" + host + ":" + port + "/") + path(name, disk);
    }
  }

  /// `repo::NAME[/VM]`: a repository in restic's format.
  record Repository(String name, @Nullable String disk) implements Destination {
    private static final String PREFIX = "repo::";
    private static final Pattern START = Pattern.compile(PREFIX + "([^/]*)");
    private static final Pattern TEXT = Pattern.compile(PREFIX + "([^/]+)(?:/([^/]+))?/?");

    @Override
    public Repository withDisk(@Nullable String other) {
      return new Repository(name, other);
    }

    @Override
    public String toString() {
      return PREFIX + path(name, disk);
    }
  }
}
