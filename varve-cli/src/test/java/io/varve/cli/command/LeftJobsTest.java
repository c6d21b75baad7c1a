// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiffSpec;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// An operation of the API names the jobs that it leaves behind.
class LeftJobsTest {
  private static final String SHOP = "/pools/p/disks/shop";
  private static final Map<String, Boolean> BACKGROUND =
      Map.of("background", true, "discard", true);

  @TempDir Path folder;
  @TempDir Path sockets;
  private AttachBed bed;

  @BeforeEach
  void start() throws IOException {
    bed = new AttachBed(folder, sockets, null);
  }

  @AfterEach
  void end() throws IOException {
    bed.close();
  }

  private void snapshots(String... names) throws IOException {
    for (String name : names) {
      bed.post(SHOP + "/snapshots", Map.of("name", name), 201);
    }
  }

  /// Leaves the disk and `second` on a retired layer. Its merge is due once the disk has left it.
  private void branchAtFirst() throws IOException {
    bed.post(SHOP + "/snapshots/first/revert", Map.of(), 200);
    bed.varve.snapshots().delete(DiskAddress.parse("shop@first"));
  }

  private void assertNamesTheOneJob(Map<String, Object> answer) {
    List<String> all =
        bed.varve.jobs().list("p", true).stream().map(job -> job.id().toString()).toList();
    assertThat(all).hasSize(1);
    assertThat(answer).containsEntry("jobs", all);
  }

  @Test
  void aRevertNamesItsMergeAndSoDoesACollectThatCannotRunIt() throws IOException {
    snapshots("first", "second");
    branchAtFirst();
    Map<String, Object> reverted = bed.post(SHOP + "/snapshots/second/revert", BACKGROUND, 200);
    assertNamesTheOneJob(reverted);

    bed.varve.jobs().pause(((List<?>) reverted.get("jobs")).getFirst().toString());
    assertNamesTheOneJob(bed.post("/pools/p/collect", Map.of(), 200));
  }

  @Test
  void anAppliedStreamNamesItsMerge() throws IOException {
    snapshots("first", "second", "third");
    DiskAddress third = DiskAddress.parse("shop@third");
    Path file = folder.resolve("stream");
    try (OutputStream out = Files.newOutputStream(file)) {
      bed.varve.diffs().send(third.at("second"), third, DiffSpec.USUAL, out);
    }
    branchAtFirst();
    bed.varve.snapshots().delete(third);
    assertNamesTheOneJob(
        bed.post(SHOP + "/changes", Map.of("file", file.toString(), "discard", true), 200));
  }

  @Test
  void aCopyNamesTheMergeOfItsFormerSnapshot() throws IOException {
    bed.post("/pools", Map.of("name", "q", "folder", folder.resolve("q").toString()), 201);
    bed.post("/copies", Map.of("what", "p/shop", "to", "q"), 200);
    snapshots("later");
    Map<String, ?> copy = Map.of("what", "p/shop", "to", "q", "noSnapshot", true);
    assertNamesTheOneJob(JsonMaps.objects(bed.post("/copies", copy, 200), "copies").getFirst());
  }
}
