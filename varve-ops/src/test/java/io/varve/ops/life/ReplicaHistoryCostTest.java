// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.protection.ProtectVm;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.SnapshotView;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import jdk.jfr.Recording;
import jdk.jfr.consumer.RecordedMethod;
import jdk.jfr.consumer.RecordingFile;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A replica keeps everything by default, so upkeep must not read its old layers.
@Tag("slow")
class ReplicaHistoryCostTest {
  private static final String TRACED =
      "io.varve.engine.internal.disk.diff.CopyOfSnapshot::origin;"
          + "io.varve.engine.internal.store.state.SavedVmState::contents";

  @TempDir(factory = MemoryFolder.class)
  Path folder;

  private int writes;

  @Test
  void anOldLayerIsReadOnlyIfItsFileHasChanged() throws IOException {
    try (DriveBed bed = new DriveBed(folder)) {
      bed.add("vault", folder.resolve("vault"), false);
      Guest web = Guest.create(bed.host, "main", "web", "web", List.of("web"));
      bed.protect(ProtectVm.of("web").keep("2h").to(List.of("vault")));

      Map<String, Long> early = idleCallsAfterFourHours(bed, web);
      assertThat(idleCallsAfterFourHours(bed, web)).containsKey("origin").isEqualTo(early);

      List<SnapshotView> history =
          bed.host.varve.snapshots().list(DiskAddress.disk("vault", "web"));
      assertThat(history).hasSize(9);
      Files.delete(history.get(1).file());
      Files.writeString(history.get(1).file(), "no image");
      assertThat(bed.upkeep().events()).anyMatch(each -> each.text().startsWith("not replicated"));
    }
  }

  /// The headers that it reads for an origin, and the folders of VM states that it lists.
  private Map<String, Long> idleCallsAfterFourHours(DriveBed bed, Guest web) throws IOException {
    for (int hour = 0; hour < 4; hour++) {
      web.write("vda", 0, ++writes);
      bed.pass(Duration.ofHours(1));
      assertThat(bed.upkeep().ok()).isTrue();
    }
    // A scrub may have overtaken the last transfer.
    bed.upkeep();
    Path dump = folder.resolve("calls.jfr");
    try (Recording recording = new Recording()) {
      recording.enable("jdk.MethodTrace").withoutStackTrace().with("filter", TRACED);
      recording.start();
      assertThat(bed.upkeep().ok()).isTrue();
      recording.stop();
      recording.dump(dump);
    }
    return RecordingFile.readAllEvents(dump).stream()
        .map(event -> event.<RecordedMethod>getValue("method").getName())
        .collect(Collectors.groupingBy(name -> name, Collectors.counting()));
  }
}
