// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.peer;

import io.varve.api.ApiException;
import io.varve.engine.Names;
import io.varve.image.words.ShellWord;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// A replication destination: `POOL`, `HOST:POOL`, `USER@HOST:POOL/DISK` or `ssh://HOST:PORT/POOL`.
/// `repo::NAME` is a backup repository, with its name as `pool`.
///
/// @param host null for a pool of this home
/// @param port null for ssh's default
/// @param disk name of the replica; null for the disk's name
public record Destination(
    @Nullable String host, @Nullable String port, String pool, @Nullable String disk) {
  private static final String HOST = "(?:\\w[\\w.-]*@)?(?:\\w[\\w.-]*|\\[[0-9a-fA-F:.%\\w]+\\])";
  private static final Pattern URL =
      Pattern.compile("ssh://(" + HOST + ")(?::(\\d{1,5}))?/(?:([^/]+)(?:/([^/]+))?)/?");
  private static final Pattern SHORT =
      Pattern.compile("(?:(" + HOST + "):)?([^/:]+)(?:/([^/:]+))?/?");

  /// In place of the host of a repository. No host name ends with a colon.
  private static final String REPOSITORY = "repo:";

  private static final Pattern OF_REPOSITORY = Pattern.compile("repo::([^/]+)(?:/([^/]+))?/?");

  public static Destination ofRepository(String name) {
    return new Destination(REPOSITORY, null, Names.check("repository", name), null);
  }

  public boolean isRepository() {
    return REPOSITORY.equals(host);
  }

  /// The pool or the repository.
  public Destination withoutDisk() {
    return new Destination(host, port, pool, null);
  }

  /// The name of the repository to write to.
  public String repository() {
    if (disk != null) {
      throw ApiException.usage(
          "a backup has the name of its VM or disk",
          "name only the repository: " + ofRepository(pool));
    }
    return pool;
  }

  public static Destination parse(String text) {
    Matcher repository = OF_REPOSITORY.matcher(text);
    if (repository.matches()) {
      return checked(REPOSITORY, null, ofRepository(repository.group(1)).pool, repository.group(2));
    }
    Matcher url = URL.matcher(text);
    if (url.matches()) {
      return checked(url.group(1), url.group(2), url.group(3), url.group(4));
    }
    Matcher plain = SHORT.matcher(text);
    if (plain.matches()) {
      return checked(plain.group(1), null, plain.group(2), plain.group(3));
    }
    if (text.startsWith("/") || text.startsWith(".")) {
      throw ApiException.usage(
          "the destination must be a pool, but '" + text + "' is a directory",
          "create a pool there and send to it: varve pool create copies " + ShellWord.of(text));
    }
    throw ApiException.usage(
        "'" + text + "' is not a valid destination",
        "write POOL, HOST:POOL or USER@HOST:POOL, such as backup:main; or repo::NAME");
  }

  private static Destination checked(
      @Nullable String host, @Nullable String port, String pool, @Nullable String disk) {
    Names.check("pool", pool);
    if (disk != null) {
      Names.check("disk", disk);
    }
    return new Destination(host, port, pool, disk);
  }

  /// The command that the receiving host runs.
  String receiver() {
    return "varve disk receive " + pool + (disk == null ? "" : "/" + disk);
  }

  /// The command that reads the replicas there.
  String reader() {
    return "varve copy serve " + pool;
  }

  /// The ssh command line.
  ///
  /// @param ssh the program with options of its own
  List<String> command(String ssh, String remote) {
    if (isRepository()) {
      throw ApiException.usage(
          "%s is a backup repository, which cannot be used here".formatted(this), "name a pool");
    }
    List<String> command = new ArrayList<>(List.of(ssh.strip().split("\\s+")));
    if (port != null) {
      command.addAll(List.of("-p", port));
    }
    // Beginning with a letter or a digit, user and host are never taken for an option.
    command.add(String.valueOf(host).replaceFirst("\\[(.*)\\]$", "$1"));
    command.add(remote);
    return command;
  }

  @Override
  public String toString() {
    String where = pool + (disk == null ? "" : "/" + disk);
    return host == null
        ? where
        : port == null ? host + ":" + where : "ssh://" + host + ":" + port + "/" + where;
  }
}
