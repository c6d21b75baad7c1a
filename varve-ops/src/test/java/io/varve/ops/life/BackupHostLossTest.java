// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.CopyView;
import io.varve.engine.replica.Replicas;
import io.varve.engine.view.Internals;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A backup host loses a part of a protected VM.
final class BackupHostLossTest {
  @TempDir(factory = MemoryFolder.class)
  Path root;

  private static Guest protect(Site site) throws IOException {
    Guest guest = Guest.create(site.kvm1, "main", "web", "web", List.of("root", "data"));
    guest.host.call(
        ProtectionOperations.PROTECT,
        ProtectVm.of("web").keep("3d").to(List.of(Site.VAULT)).build());
    return guest;
  }

  @Test
  void aDeletedDiskIsReportedAndTheVmCanBeRestoredAgain() throws IOException {
    try (Site site = new Site(root, 1)) {
      Guest guest = protect(site);
      DiskAddress disk = guest.address(guest.disks.keySet().iterator().next());
      site.nas.varve.disks().delete(DiskAddress.disk("vault", disk.disk()), true);

      site.upkeep(guest.host);
      assertThat(Internals.of(guest.host.varve).replicas().losses())
          .extracting(Replicas.Loss::disk)
          .containsExactly(disk.toString());
      assertThat(guest.host.varve.copies().list())
          .extracting(CopyView::problem)
          .containsOnlyNulls();
      assertThat(site.trial("web", null)).isEqualTo(guest.state);
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"definition", "file-"})
  void aMissingFileOfTheVmFailsTheTransferUntilTheNextSnapshot(String prefix) throws IOException {
    try (Site site = new Site(root, 1)) {
      Guest guest = protect(site);
      try (Stream<Path> files = Files.walk(root.resolve("nas"))) {
        for (Path file :
            files.filter(each -> each.getFileName().toString().startsWith(prefix)).toList()) {
          Files.delete(file);
        }
      }
      assertThat(site.upkeep(guest.host).ok()).isFalse();

      guest.snapshot("next");
      assertThat(site.upkeep(guest.host).ok()).isTrue();
      assertThat(site.trial("web", null)).isEqualTo(guest.state);
    }
  }
}
