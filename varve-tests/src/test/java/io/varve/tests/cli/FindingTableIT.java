// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.Shards;
import io.varve.tests.Checkout;
import io.varve.tests.cli.FindingRow.Trait;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;

/// For each kind of finding: breaks a real host, sees one finding in every reporter, follows the
/// printed fix, and sees the finding go with the data intact. Each alternative gets a new host.
///
/// `-Dvarve.rows=REGEX` selects rows by their names.
@Tag("libvirt")
@Tag("essential")
@Shards(5)
class FindingTableIT {
  /// The rows that need a cluster are methods in the tests of varve-server.
  private static final Map<FindingCode, String> IN_A_CLUSTER =
      Map.of(
          FindingCode.NO_QUORUM, "cluster/ClusterFindingsIT#aLostQuorumIsOneFinding",
          FindingCode.MEMBER_DOWN,
              "cluster/ClusterFindingsIT#aMemberIsDownUntilItStartsOrIsRemoved",
          FindingCode.MEMBER_DEGRADED,
              "takeover/VmRecordsIT#aVoterWithADamagedLogIsReportedAndRebuilt",
          FindingCode.TAKEOVER_AT_RISK,
              "cluster/ClusterFindingsIT#aHostThatCouldNotRunAHookPutsATakeoverAtRisk",
          FindingCode.VM_NOT_RUNNING,
              "takeover/VmRecordsIT#aCrashIsReportedOrRepairedAndARequestedStopIsNot");

  private static LibvirtDaemon daemon;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  private static Stream<FindingRow> rows() {
    return Stream.of(
            DamageRows.ALL,
            VmRows.ALL,
            DriftRows.ALL,
            UpkeepRows.ALL,
            DestinationRows.ALL,
            HistoryRows.ALL,
            RestoreRows.ALL,
            PruneRows.ALL)
        .flatMap(List::stream);
  }

  @Test
  void everyCodeHasARow() throws IOException {
    assertThat(Stream.concat(rows().map(FindingRow::code), IN_A_CLUSTER.keySet().stream()))
        .contains(FindingCode.values());
    Path tests = Checkout.root().resolve("varve-server/src/test/java/io/varve/server");
    for (Map.Entry<FindingCode, String> row : IN_A_CLUSTER.entrySet()) {
      String[] name = row.getValue().split("#", 2);
      String source = Files.readString(tests.resolve(name[0] + ".java"));
      int start = source.indexOf("void " + name[1] + "(");
      assertThat(start).as(row.getValue()).isPositive();
      assertThat(source.substring(start, source.indexOf("\n  }", start)))
          .contains("FindingCode." + row.getKey().name());
    }
  }

  @TestFactory
  Stream<DynamicTest> everyFixWorks() {
    Pattern selected = Pattern.compile(System.getProperty("varve.rows", ""));
    return rows()
        .flatMap(row ->
            IntStream.range(0, row.ways().size())
                .mapToObj(way ->
                    DynamicTest.dynamicTest(
                        "%s, %s, fix %d".formatted(row.code(), row.cause(), way + 1),
                        () -> run(row, way))))
        .filter(test -> selected.matcher(test.getDisplayName()).find());
  }

  private static void run(FindingRow row, int way) throws Exception {
    try (LibvirtDaemon own = row.is(Trait.SYSTEM_DAEMON) ? LibvirtDaemon.startAsRoot() : null;
        FindingBed bed = new FindingBed(own == null ? daemon : own)) {
      FindingReporters reporters = new FindingReporters(bed, row.code());
      row.damage().run(bed);
      List<AttentionItem> items = reporters.overview();
      assertThat(items).as("%s", items).extracting(AttentionItem::code).containsExactly(row.code());
      AttentionItem item = items.getFirst();
      if (way == 0) {
        assertReported(row, item, reporters);
        // What upkeep has recorded may change the fix.
        item = reporters.overview().getFirst();
      }
      List<Fix> fixes = Stream.concat(Stream.of(item.fix()), item.alternatives().stream()).toList();
      assertThat(fixes).hasSameSizeAs(row.ways());
      reporters.assertValid(fixes.get(way));

      row.ways().get(way).follow(bed, fixes.get(way));

      assertThat(reporters.overview()).as("after: %s", fixes.get(way).description()).isEmpty();
      assertThat(reporters.upkeep()).as("the next upkeep").isEmpty();
      bed.assertContents();
    }
  }

  private static void assertReported(FindingRow row, AttentionItem item, FindingReporters reporters)
      throws IOException {
    assertThat(item.urgent()).as("urgent").isNotEqualTo(row.is(Trait.ADVICE));
    assertThat(item.toString()).doesNotContain("--help");
    if (!row.is(Trait.OVERVIEW_ONLY)) {
      reporters.assertAllReport(item);
      if (!row.is(Trait.CLEARED_BY_UPKEEP)) {
        reporters.assertUpkeepReports(item);
      }
    }
    reporters.assertHiddenFromOtherPools();
  }
}
