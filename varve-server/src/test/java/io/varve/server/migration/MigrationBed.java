// SPDX-License-Identifier: Apache-2.0
package io.varve.server.migration;

import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.view.Internals;
import io.varve.server.cluster.ClusterBed;
import io.varve.server.cluster.ClusterBed.Node;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;

/// Three hosts that share the pool `p` in a local directory.
final class MigrationBed implements AutoCloseable {
  final ClusterBed cluster;
  final Node h1;
  final Node h2;
  final Node h3;

  /// @param libvirt the URIs of the first hosts' daemons; the others have none
  MigrationBed(Path root, Path pool, String... libvirt) throws IOException {
    cluster = new ClusterBed(root);
    try {
      for (int i = 0; i < 3; i++) {
        String uri = i < libvirt.length ? libvirt[i] : "qemu:///system?socket=" + root + "/none";
        Node node = cluster.add(Map.of("LIBVIRT_DEFAULT_URI", uri));
        if (i == 0) {
          node.create();
        } else {
          node.join(cluster.host(1), false);
        }
      }
      h1 = cluster.host(1);
      h2 = cluster.host(2);
      h3 = cluster.host(3);
      h1.varve().pools().create(PoolSpec.virtual("p", pool));
      SharedPools shared = Internals.of(h1.varve()).sharedPools();
      shared.setMembers(shared.share("p").id(), Set.of("h1", "h2", "h3"), Set.of());
      for (Node other : List.of(h2, h3)) {
        if (other.varve().pools().list().isEmpty()) {
          other.varve().pools().rescan(pool);
        }
        h1.awaitSeeing(other, true);
      }
    } catch (IOException | RuntimeException | AssertionError e) {
      cluster.close();
      throw e;
    }
  }

  static DiskAddress at(String disk) {
    return DiskAddress.parse("p/" + disk);
  }

  Path createDisk(String name) {
    h1.varve().disks().create("p", name, DiskSpec.of(16 << 20));
    return h1.varve().disks().path(at(name));
  }

  /// The owner's name and state, as a third host reads them.
  String owner(String disk) {
    DiskOwner owner = Internals.of(h3.varve()).owners().of(at(disk));
    return owner == null ? "nobody" : owner.host().name() + " " + owner.state();
  }

  void awaitOwner(String disk, String expected) {
    ClusterBed.await(disk + " belongs to " + expected, () -> owner(disk).equals(expected));
  }

  void restart(Node node) throws IOException {
    node.stop();
    node.start();
    node.awaitSeeing(node, true);
  }

  @Override
  public void close() throws IOException {
    cluster.close();
  }
}
