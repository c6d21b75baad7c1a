// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.store.host.LocalHost;
import io.varve.ops.Problems;
import io.varve.ops.io.Folders;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import tools.jackson.core.JacksonException;

/// The directory `cluster` of a home. The host is a member exactly while `member.json` exists.
final class ClusterFiles {
  private final Path directory;
  private final Path id;

  ClusterFiles(Path home) {
    this.directory = home.resolve("cluster");
    this.id = home.resolve(LocalHost.CLUSTER_FILE);
  }

  private Path member() {
    return directory.resolve("member.json");
  }

  private Path roster() {
    return directory.resolve("members.json");
  }

  /// Symbolic links are resolved, because etcd's process is recognized by this path.
  Path etcd() throws IOException {
    return Objects.requireNonNull(directory.getParent()).toRealPath().resolve("cluster/etcd");
  }

  boolean isMember() {
    return Files.exists(member());
  }

  /// @throws ApiException if the file is damaged, or from a newer version
  NodeConfig read() {
    String reason;
    try {
      NodeConfig config = ApiJson.read(Files.readString(member()), NodeConfig.class);
      if (config.format() == NodeConfig.FORMAT) {
        return config;
      }
      reason = "this version of Varve does not know its format " + config.format();
    } catch (JacksonException _) {
      // The message might quote a key.
      reason = "it is damaged";
    } catch (IOException e) {
      reason = Problems.of(e).detail();
    }
    throw ClusterProblems.refused(
        "cluster-unreadable",
        "cannot read " + member() + ": " + reason,
        "Restore the file, or join again after: varve cluster leave --force");
  }

  void write(NodeConfig config, Roster members) throws IOException {
    if (!Files.isDirectory(directory)) {
      AtomicFile.createFolder(directory);
    }
    remember(members);
    AtomicFile.of(member()).write(ApiJson.indented(config) + "\n");
  }

  /// Lets the engine change the cluster's shared pools.
  void admitEngine(NodeConfig config) throws IOException {
    String text = config.cluster() + "\n";
    if (config.witness()) {
      AtomicFile.of(id).delete();
    } else if (!Files.exists(id) || !Files.readString(id).equals(text)) {
      AtomicFile.singleWriter(id).write(text);
    }
  }

  /// Stores the members, so that a server finds etcd at its next start.
  void remember(Roster members) throws IOException {
    AtomicFile.of(roster()).write(ApiJson.indented(members.offline()) + "\n");
  }

  Roster remembered() throws IOException {
    try {
      return ApiJson.read(Files.readString(roster()), Roster.class);
    } catch (JacksonException e) {
      throw new IOException(roster() + " is damaged", e);
    }
  }

  /// The caller has stopped etcd. After a crash in between, the host is still a member.
  void delete() throws IOException {
    if (Files.isDirectory(directory)) {
      AtomicFile.of(id).delete();
      AtomicFile.of(member()).delete();
      Folders.delete(directory);
    }
  }
}
