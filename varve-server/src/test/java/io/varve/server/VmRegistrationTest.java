// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.Varve;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.view.Internals;
import io.varve.nbd.NbdClient;
import io.varve.server.client.ServeLink;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A takeover finds the VMs of a disk by their recorded disks.
class VmRegistrationTest {
  @TempDir Path root;

  @ParameterizedTest
  @ValueSource(strings = {"switch", "freeze"})
  void aVmThatIsAddedDuringASnapshotHasItsDiskRecorded(String step) throws IOException {
    try (ServerBed bed = new ServerBed(root).withDisk("a", 1 << 20);
        NbdClient _ = bed.connect("p/a")) {
      Runnable add = () -> bed.verbs.vms().add("vm", ServeLink.address(bed.sockets) + "#p/a");
      try (Varve other =
          bed.engine((_, next) -> {
            if (next.equals(step)) {
              CompletableFuture.runAsync(add).join();
            }
          })) {
        other.snapshots().create(ServerBed.at("p/a"), "s", SnapshotKindChoice.AUTO);
      }

      assertThat(Internals.of(bed.verbs).owners().ofVm("vm"))
          .extracting(DiskOwner::address)
          .containsExactly(ServerBed.at("p/a"));
    }
  }
}
