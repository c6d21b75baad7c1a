// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.ListBackups;
import io.varve.api.hook.HookEvent;
import io.varve.api.pool.PoolOperations;
import io.varve.api.protection.ProtectVm;
import io.varve.api.system.AttentionItem;
import io.varve.engine.file.HangGuard;
import io.varve.testkit.Await;
import io.varve.testkit.ScratchFileSystem;
import java.io.ByteArrayInputStream;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A destination is on a FUSE file system whose daemon is stopped, so that every access blocks.
@Tag("slow")
@Timeout(value = 5, unit = TimeUnit.MINUTES, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class HungDestinationTest {
  @TempDir Path folder;

  @BeforeEach
  void shortenTheDeadline() {
    System.setProperty(HangGuard.TEST_DEADLINE, "12000");
  }

  @AfterEach
  void restoreTheDeadline() {
    System.clearProperty(HangGuard.TEST_DEADLINE);
  }

  @ParameterizedTest
  @ValueSource(strings = {"nas", "repo::nas"})
  void itIsOneFindingAndTheOtherDestinationIsUpdated(String to) throws IOException {
    try (ScratchFileSystem share = ScratchFileSystem.fuse(folder);
        DriveBed bed = new DriveBed(folder)) {
      Guest shop = Guest.create(bed.host, "main", "shop", "shop", List.of("root"));
      bed.add(to, share.root().resolve("vms"), false);
      bed.add("repo::usb", bed.mountPoint.resolve("vms"), false);
      bed.protect(ProtectVm.of("shop").keep("7d").to(List.of(to, "repo::usb")));
      write(bed, shop);

      try (Closeable _ = share.hang()) {
        assertThat(bed.upkeep().ok()).isFalse();

        assertThat(bed.findings())
            .filteredOn(AttentionItem::urgent)
            .singleElement()
            .matches(item -> item.subject().equals(to) && item.message().contains("not respond"));
        assertThat(DriveBed.call(bed.host, PoolOperations.LIST, Map.of()).pools()).isNotEmpty();
        assertThat(bed.log(HookEvent.FAILURE)).content().contains("does not respond");
        assertThat(
                bed.host.call(BackupOperations.LIST, new ListBackups("usb", null, null)).backups())
            .hasSize(2);
      }

      // The blocked worker has to return first.
      Await.until("an upkeep succeeds", () -> bed.upkeep().ok());
      assertThat(bed.status().ok()).isTrue();
    }
  }

  private static void write(DriveBed bed, Guest guest) {
    byte[] data = {1, 2, 3};
    bed.host.varve.data().write(guest.address("vda"), 0, new ByteArrayInputStream(data), 3);
    bed.pass(Duration.ofDays(1));
  }
}
