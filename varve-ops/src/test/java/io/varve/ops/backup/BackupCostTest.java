// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.DeleteBackup;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.backup.store.DirectoryStore;
import io.varve.image.threads.Throttle;
import io.varve.testkit.Restic;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import jdk.jfr.Recording;
import jdk.jfr.consumer.RecordingFile;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Counts how often an upkeep reads the files that all of its sources share.
class BackupCostTest {
  @TempDir Path folder;
  private final List<String> disks = new ArrayList<>();

  @Test
  @Tag("slow")
  void noFileIsReadOnceForEachSource() throws IOException {
    try (BackupBed bed = new BackupBed(folder)) {
      bed.add(folder.resolve("repository"));
      List<Map<String, Long>> one = costAfterAdding(bed, "a");
      assertThat(one.getFirst()).containsOnlyKeys("follows", "snapshots", "index");
      assertThat(one.getLast()).containsOnlyKeys("follows", "snapshots");
      assertThat(costAfterAdding(bed, "b", "c")).isEqualTo(one);
      assertThat(bed.check(true).problems()).isEmpty();
    }
  }

  /// The reads of an upkeep that backs up every disk, and of an idle one.
  private List<Map<String, Long>> costAfterAdding(BackupBed bed, String... added)
      throws IOException {
    for (String disk : added) {
      bed.createDisk(disk, 1 << 20);
      bed.backUp(disk, null, null, true);
      disks.add(disk);
    }
    disks.forEach(disk -> bed.write(disk, 0, 4096));
    return List.of(reads(bed), reads(bed));
  }

  /// The most reads of any one file, by its directory.
  private Map<String, Long> reads(BackupBed bed) throws IOException {
    Path dump = folder.resolve("reads.jfr");
    try (Recording recording = new Recording()) {
      recording
          .enable("jdk.FileRead")
          .withoutThreshold()
          .withoutStackTrace()
          .with("throttle", "off");
      recording.start();
      assertThat(bed.upkeep().ok()).isTrue();
      recording.stop();
      recording.dump(dump);
    }
    Map<String, Long> most = new TreeMap<>();
    RecordingFile.readAllEvents(dump).stream()
        .map(event -> String.valueOf(event.getString("path")))
        .filter(path -> path.matches(".*/(follows|snapshots|index)/[^/]+"))
        .collect(Collectors.groupingBy(Path::of, Collectors.counting()))
        .forEach((file, count) ->
            most.merge(file.getParent().getFileName().toString(), count, Math::max));
    return most;
  }

  @Test
  void uploadedIsWhatThePacksAndTheIndexGrowBy() throws IOException {
    try (BackupBed bed = new BackupBed(folder);
        DirectoryStore store = new DirectoryStore(folder.resolve("repository"), Throttle.NONE)) {
      bed.add(folder.resolve("repository"));
      bed.createDisk("a", 1 << 20);
      bed.write("a", 0, 4096);
      assertThat(bed.backUp("a").uploadedBytes())
          .isEqualTo(
              Stream.of("data", "index")
                  .flatMap(each -> store.list(each).values().stream())
                  .mapToLong(Long::longValue)
                  .sum());
    }
  }

  @Test
  @Tag("slow")
  void aPruneIsAdvisedOnlyForDataThatNoSnapshotNeeds() throws IOException {
    try (BackupBed bed = new BackupBed(folder)) {
      Path directory = folder.resolve("repository");
      bed.add(directory);
      bed.createDisk("a", 65 << 20);
      bed.write("a", 0, 65 << 20);
      String id = bed.backUp("a").backup().id();
      Predicate<AttentionItem> advice = item -> item.code() == FindingCode.PRUNE_ADVISED;
      bed.check(false);
      assertThat(bed.status().attention()).noneMatch(advice);
      bed.ops.call(BackupOperations.DELETE, new DeleteBackup(BackupBed.REPO, "a", id));
      assertThat(bed.status().attention()).anyMatch(advice);
      new Restic(directory.toString()).run("backup", directory.resolve("config").toString()).ok();
      bed.check(false);
      assertThat(bed.status().attention()).as("with a snapshot of restic").noneMatch(advice);
    }
  }
}
