// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import static io.varve.server.cluster.ClusterIT.refusal;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.cluster.ClusterOperations;
import io.varve.api.cluster.ClusterStatus;
import io.varve.api.cluster.CreateCluster;
import io.varve.api.cluster.LeaveCluster;
import io.varve.api.cluster.RebuildCluster;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.view.Internals;
import io.varve.server.cluster.ClusterBed.Node;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.function.Function;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Clusters of one or two hosts whose etcd is not their own, or is gone.
@Tag("cluster")
class ClusterRecoveryIT {
  @TempDir Path root;

  @Test
  void anExistingEtcdServesAClusterThatRunsNone() throws IOException {
    // Another cluster's etcd stands for the administrator's.
    try (ClusterBed bed = ClusterBed.of(root, 1)) {
      Path files = bed.host(1).home.resolve("cluster/etcd");
      Node first = bed.add();
      Node second = bed.add();
      Function<String, CreateCluster> using =
          url ->
              new CreateCluster(
                  "127.0.0.1",
                  first.port,
                  List.of(url),
                  files + "/ca.crt",
                  files + "/host.crt",
                  files + "/host.key");
      String address = "://127.0.0.1:" + (bed.host(1).port + 2);
      assertThat(refusal(() -> first.call(ClusterOperations.CREATE, using.apply("http" + address))))
          .isEqualTo("usage");

      first.call(ClusterOperations.CREATE, using.apply("https" + address));
      ClusterStatus status = second.join(first, false);

      assertThat(status.members()).hasSize(2).allMatch(each -> each.alive() && !each.voter());
      assertThat(first.etcd()).isEmpty();
      assertThat(bed.host(1).cluster().view().members()).hasSize(1);
      first.call(ClusterOperations.LEAVE, new LeaveCluster(false));
      assertThat(second.cluster().view().requireQuorum().members()).hasSize(1);
    }
  }

  @Test
  void aHostWithAnEmptyHomeRebuildsTheClusterFromAPool() throws IOException {
    try (ClusterBed bed = ClusterBed.of(root, 1)) {
      Node lost = bed.host(1);
      UUID id = lost.cluster().id();
      lost.varve().pools().create(PoolSpec.virtual("main", root.resolve("pool")));
      Internals.of(lost.varve()).sharedPools().share("main");
      lost.kill();

      Node fresh = bed.add();
      RebuildCluster rebuild = new RebuildCluster("127.0.0.1", fresh.port, false);
      assertThat(refusal(() -> fresh.call(ClusterOperations.REBUILD, rebuild)))
          .isEqualTo("no-cluster");
      fresh.varve().pools().rescan(root.resolve("pool"));
      assertThatThrownBy(fresh::create).hasMessageContaining("belongs to an existing cluster");

      assertThat(fresh.call(ClusterOperations.REBUILD, rebuild).cluster()).isEqualTo(id);
      assertThat(Internals.of(fresh.varve()).sharedPools().share("main").cluster()).isEqualTo(id);
    }
  }

  @Test
  void aDamagedMembershipLeavesTheServerRunningAndCanBeDropped() throws IOException {
    try (ClusterBed bed = ClusterBed.of(root, 1)) {
      Node host = bed.host(1);
      host.stop();
      Files.writeString(host.home.resolve("cluster/member.json"), "{");
      host.start();
      assertThat(refusal(host::token)).isEqualTo("cluster-unreadable");
      host.call(ClusterOperations.LEAVE, new LeaveCluster(true));
      assertThat(host.etcd()).isEmpty();
      assertThat(host.home.resolve("cluster")).doesNotExist();
    }
  }
}
