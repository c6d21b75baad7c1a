// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static io.varve.tests.cli.FindingRow.RUN;
import static io.varve.tests.cli.FindingRow.row;

import io.varve.api.system.FindingCode;
import java.io.IOException;
import java.util.List;
import java.util.Map;

/// The rows of [FindingTableIT] for the work of other tools.
final class DriftRows {
  private static final FindingRow.Way STARTS = RUN.then(bed -> bed.assertStarts("web"));

  static final List<FindingRow> ALL =
      List.of(
          row(
              FindingCode.FOREIGN_SNAPSHOT,
              "external",
              bed -> virsh(bed, "snapshot-create-as web click --disk-only"),
              STARTS.then(bed -> bed.contents.put("p/web@click", 1))),
          row(
              FindingCode.FOREIGN_OVERLAY,
              "with an overdue snapshot",
              bed -> {
                virsh(bed, "snapshot-create-as web --disk-only --no-metadata");
                bed.passHours(24);
                bed.upkeep();
              },
              STARTS.then(FindingBed::upkeep)),
          row(
              FindingCode.CHAIN_CHANGED,
              "a block pull",
              bed -> virsh(bed, "start web --paused; blockpull web vda --wait"),
              RUN),
          row(
              FindingCode.DISK_DISPLACED,
              "a foreign image",
              bed ->
                  virsh(
                      bed,
                      "detach-disk web vda --config; attach-disk web %s vda --config"
                          .formatted(bed.libvirt.image("old.img"))),
              STARTS.then(
                  bed -> bed.contents.putAll(Map.of("p/web", 0, "p/web@before-take-in", 1))),
              STARTS),
          row(
                  FindingCode.LIBVIRT_STORAGE_POOL,
                  "on the layers",
                  bed ->
                      virsh(
                          bed, "pool-define-as layers dir --target " + bed.folder + "/pool/layers"),
                  RUN)
              .with(FindingRow.Trait.ADVICE));

  private DriftRows() {}

  private static void virsh(FindingBed bed, String command) throws IOException {
    bed.protect("vault", "web");
    bed.libvirt.virsh(command);
  }
}
