// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.api.ApiException;
import io.varve.ops.OperationContext;
import io.varve.ops.io.Folders;
import io.varve.server.etcd.EtcdLauncher;
import io.varve.server.etcd.LocalEtcd;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/// What creating, joining and leaving a cluster have in common.
final class SetupSteps {
  static final Duration TIMEOUT = Duration.ofSeconds(60);

  private SetupSteps() {}

  interface Condition {
    boolean holds() throws IOException;
  }

  /// Waits through elections, which any change of the voters can cause. Returns false after
  /// [#TIMEOUT].
  static boolean await(OperationContext context, String phase, Condition condition)
      throws IOException {
    long start = System.nanoTime();
    do {
      context.progress(phase, 0, 0);
      try {
        if (condition.holds()) {
          return true;
        }
      } catch (ApiException e) {
        if (!e.is("no-quorum")) {
          throw e;
        }
      }
      LockSupport.parkNanos(Duration.ofMillis(100).toNanos());
    } while (System.nanoTime() - start < TIMEOUT.toNanos());
    return false;
  }

  static boolean awaitLease(OperationContext context, ClusterNode node) throws IOException {
    return await(
        context,
        "waiting for the quorum",
        () -> node.heartbeat().lease() != 0 && node.view().hasQuorum());
  }

  static void requireEtcd(@Nullable ExternalEtcd external) {
    if (external != null) {
      external.requireReachable();
    } else if (EtcdLauncher.program() == null) {
      throw ClusterProblems.refused(
          "etcd-missing", "etcd is not installed", "Install it: apt install etcd-server");
    }
  }

  /// A member may keep its address, whose ports it has itself.
  static void requireFree(NodeAddress address, @Nullable ClusterNode current) {
    if (current == null || !current.config().address().equals(address)) {
      address.requireFree();
    }
  }

  /// Stops taking part, and deletes etcd's data. The membership file stays.
  static LocalEtcd shutDown(ServerMembership membership) throws IOException {
    membership.exit();
    Path directory = membership.files().etcd();
    LocalEtcd etcd = new LocalEtcd(directory);
    etcd.retire();
    if (Files.isDirectory(directory)) {
      Folders.delete(directory);
    }
    return etcd;
  }

  static ApiException alreadyMember() {
    return ClusterProblems.refused(
        "already-member",
        "this host is already in a cluster",
        "Show it: varve cluster status. To start again: varve cluster leave");
  }
}
