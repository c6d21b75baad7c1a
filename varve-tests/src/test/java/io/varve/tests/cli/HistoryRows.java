// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static io.varve.tests.cli.FindingRow.RUN;
import static io.varve.tests.cli.FindingRow.row;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.system.FindingCode;
import io.varve.engine.DiskAddress;
import io.varve.engine.Schedules;
import io.varve.engine.Varve;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmLayerCount;
import io.varve.tests.cli.FindingRow.Trait;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.UUID;
import java.util.stream.IntStream;

/// The rows of [FindingTableIT] for the history that a VM keeps at its destinations.
final class HistoryRows {
  static final List<FindingRow> ALL =
      List.of(
          row(
                  FindingCode.REPLICA_RETENTION,
                  "two VMs in a pool that fills, beside a repository",
                  HistoryRows::fillVault,
                  RUN.then(bed -> Files.delete(bed.home.resolve("space-history"))),
                  RUN.discarding(bed -> {
                    assertThat(bed.ok("schedule list")).contains("pool vault", "30d,12mo");
                    assertThat(bed.ok("backup create vm:web store"))
                        .contains("7d")
                        .doesNotContain("30d");
                  }))
              .with(Trait.ADVICE),
          row(
                  FindingCode.REPLICA_RETENTION,
                  "one VM in a pool that fills",
                  bed -> {
                    bed.pool("vault");
                    bed.vm("web");
                    bed.ok("vm protect web --keep 7d --to vault");
                    forecast(bed, 89);
                  },
                  RUN,
                  RUN.discarding(bed -> assertThat(bed.ok("schedule list")).contains("30d,12mo")))
              .with(Trait.ADVICE),
          row(
              FindingCode.REPLICA_RETENTION,
              "a shorter retention",
              bed -> {
                bed.protect("vault", "web");
                bed.ok("vm protect web --dest-keep 30d");
                bed.ok("schedule set vault/web --keep 3d --yes");
              },
              RUN),
          row(
              FindingCode.HISTORY_THINNED,
              "an outage with a full chain",
              HistoryRows::fillChain,
              RUN));

  private HistoryRows() {}

  private static void fillVault(FindingBed bed) throws IOException {
    bed.pool("vault");
    bed.repository();
    for (String vm : List.of("web", "db")) {
      bed.vm(vm);
      bed.ok("vm protect %s --keep 7d --to vault --to repo::store".formatted(vm));
    }
    forecast(bed, 91);
    assertThat(bed.ok("status")).doesNotContain("every snapshot");
    forecast(bed, 89);
  }

  /// Stores two samples, by which the pool fills in so many days.
  private static void forecast(FindingBed bed, long days) throws IOException {
    try (Varve engine = Varve.open(bed.config())) {
      long now = bed.config().clock().instant().getEpochSecond();
      UUID pool = engine.pools().show("vault").id();
      Files.writeString(
          bed.home.resolve("space-history"),
          "%d %s 0 %d%n%d %2$s 1000 %d%n"
              .formatted(now - 86_400, pool, (days + 1) * 1000, now, days * 1000));
    }
  }

  private static void fillChain(FindingBed bed) throws IOException {
    bed.protect("repo::store", "web");
    bed.ok("vm protect web --keep 1h --dest-keep 24h --yes");
    bed.hide(bed.folder.resolve("store"));
    for (int value = 2; value <= 3; value++) {
      bed.write("p/web", value);
      bed.passHours(1);
      bed.upkeep();
    }
    try (Varve engine = Varve.open(bed.config())) {
      VmLayerCount layers = engine.vms().layerCounts().getFirst();
      DiskAddress disk = DiskAddress.parse("p/web");
      List<DiskAddress> manual =
          IntStream.range(layers.depth(), layers.safe() - 1)
              .mapToObj(i -> disk.at("s" + i))
              .toList();
      manual.forEach(
          each -> engine.snapshots().create(disk, each.snapshot(), SnapshotKindChoice.AUTO));
      engine.schedules().run(null, false, _ -> {}, Schedules.Hooks.NONE);
      engine.snapshots().delete(manual);
    }
    bed.unhide();
    bed.ok("job run");
    bed.ok("backup create vm:web store");
    // The hook has reported the outage.
    Files.writeString(bed.hookLog, "");
  }
}
