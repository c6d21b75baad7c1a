// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import io.varve.engine.DiskAddress;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaReader;
import io.varve.image.BackingReference;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/// A change from outside that ends a VM's protection.
enum HostFault {
  ACTIVE_LAYER_LOST,
  ALL_LAYERS_LOST,
  DOMAIN_UNDEFINED,
  OLD_DEFINITION,
  FOREIGN_OVERLAY,
  COPIED_LAYER,
  REPLICA_LOST;

  /// The guest must have a snapshot and a complete replica.
  void inject(Site site, Guest guest) throws IOException {
    String device = guest.disks.firstKey();
    switch (this) {
      case ACTIVE_LAYER_LOST -> Files.delete(guest.domain.files.get(device));
      case ALL_LAYERS_LOST -> {
        for (String each : guest.disks.keySet()) {
          deleteLayers(guest.host, guest.address(each));
        }
      }
      case DOMAIN_UNDEFINED -> guest.domain.stored().delete();
      case OLD_DEFINITION ->
          guest.domain.files.put(
              device, guest.host.varve.snapshots().list(guest.address(device)).getLast().file());
      case FOREIGN_OVERLAY, COPIED_LAYER -> {
        Path active = guest.domain.files.get(device);
        Path other = active.resolveSibling(active.getFileName() + ".other");
        if (this == COPIED_LAYER) {
          Files.copy(active, other);
        } else {
          try (FileStorage file = FileStorage.createPrivate(other, LockMode.WRITER)) {
            long size = guest.host.varve.disks().show(guest.address(device)).size();
            Qcow2Create.create(
                file,
                Qcow2CreateOptions.ofSize(size)
                    .withBacking(new BackingReference(active.toString(), "qcow2")));
          }
        }
        guest.domain.files.put(device, other);
      }
      case REPLICA_LOST -> {
        List<ReplicaDisk> disks;
        try (ReplicaReader reader = site.replicas()) {
          disks = reader.list().disks();
        }
        disks.stream()
            .filter(disk -> guest.id().equals(disk.vmId()))
            .forEach(disk ->
                site.nas
                    .varve
                    .disks()
                    .delete(DiskAddress.disk("vault", disk.name()), true, Duration.ZERO));
        site.forgetTrials();
      }
    }
  }

  private static void deleteLayers(Host host, DiskAddress disk) throws IOException {
    Path active = host.varve.disks().path(disk);
    for (SnapshotView snapshot : host.varve.snapshots().list(disk)) {
      Files.delete(snapshot.file());
    }
    Files.delete(active);
  }
}
