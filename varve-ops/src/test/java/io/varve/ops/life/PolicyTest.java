// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.varve.api.backup.BackupOperations;
import io.varve.api.protection.HostRule;
import io.varve.api.protection.PolicySetting;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.RetentionEffect;
import io.varve.api.protection.SettingOrigin;
import io.varve.api.protection.VmPolicy;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.relocate.RelocateOperations;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.UpkeepEvent;
import io.varve.api.schedule.UpkeepEventKind;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.api.system.SystemRequest;
import io.varve.api.vm.VmOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskView;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Tag("slow")
final class PolicyTest {
  @TempDir(factory = MemoryFolder.class)
  Path folder;

  private PolicyBed bed;
  private SimulatedDomain web;

  @BeforeEach
  void open() throws IOException {
    bed = new PolicyBed(folder);
    web = bed.define("web");
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private List<String> keep(String vm) {
    return bed.policy(vm).get(ProtectionSetting.KEEP).values();
  }

  private void addRepository() {
    bed.call(
        BackupOperations.ADD_REPOSITORY,
        Map.of("repository", "safe", "location", folder + "/safe", "password", "secret"));
  }

  @Test
  void aRequestThatEndsTheBootTestMayHaveAPattern() {
    bed.protect(
        bed.address("web"),
        Map.of("keep", "2d", "pool", "main", "testBoot", "never", "pattern", "login:"));

    assertThat(keep("web")).containsExactly("2d");
    assertThat(bed.policy("web").get(ProtectionSetting.PATTERN).values()).isEmpty();
  }

  @Test
  void theRuleListsItsDomainsAndNamesAPatternThatMatchesNone() throws IOException {
    bed.define("test-1");
    bed.define("own");
    bed.protect(bed.address("own"), Map.of("keep", "2d", "pool", "main"));

    assertThat(bed.rule(Map.of("keep", "7d", "except", List.of("test-*", "tset-*"))).unmatched())
        .containsExactly("tset-*");
    bed.define("late");

    HostRule rule = bed.rule();
    assertThat(rule.covered()).extracting(VmPolicy::vm).containsExactly("own", "web");
    assertThat(rule.pending()).containsExactly("late");
    assertThat(rule.excepted()).containsExactly("test-1");
    assertThat(rule.skipped()).isEmpty();
    assertThat(rule.unmatched()).containsExactly("tset-*");

    bed.protect("own", Map.of("unset", List.of("all")));
    assertThat(bed.policy("own").get(ProtectionSetting.KEEP))
        .isEqualTo(new PolicySetting(ProtectionSetting.KEEP, List.of("7d"), SettingOrigin.RULE));
  }

  @Test
  void theRuleCoversADomainAgainAfterAReleaseButNotAfterTheUserHasEndedOrSuspendedIt()
      throws IOException {
    bed.protect(bed.address("web"), Map.of("keep", "2d", "pool", "main"));
    bed.define("ended");
    bed.define("removed");
    bed.rule(Map.of("keep", "7d"));

    bed.call(
        RelocateOperations.RELEASE_VM,
        Map.of("vm", "web", "to", Files.createDirectory(folder.resolve("out")).toString()));
    bed.call(ProtectionOperations.UNPROTECT, Map.of("vm", "ended"));
    bed.call(VmOperations.REMOVE, Map.of("vm", "removed"));
    bed.upkeep();

    assertThat(keep("web")).containsExactly("7d");
    assertThat(bed.rule().skipped())
        .containsExactly("ended: has its own settings", "removed: its protection is suspended");
  }

  @Test
  void theRuleLeavesTheDomainsOfASelfTestAlone() throws IOException {
    bed.rule(Map.of("keep", "7d"));
    bed.define("varve-self-test-0123abcd");
    bed.define("varve-self-test-0123abcd-clone");
    bed.define("varve-self-test-notes");

    bed.upkeep();

    assertThat(bed.rule().covered())
        .extracting(VmPolicy::vm)
        .containsExactlyInAnyOrder("web", "varve-self-test-notes");
    assertThat(bed.rule().pending()).isEmpty();
  }

  @Test
  void theRuleCoversARestoredVmAgain() throws IOException {
    bed.rule(Map.of("keep", "7d", "to", List.of("usb"), "bitmaps", true));
    web.stored().delete();
    bed.call(RestoreOperations.RESTORE, Map.of("source", "usb/web", "replace", true));

    assertThat(bed.rule(Map.of("keep", "3d")).skipped()).isEmpty();

    assertThat(keep("web")).containsExactly("3d");
  }

  @Test
  void anExclusionFollowsItsDiskAndNotItsDevice() throws IOException {
    Path scratch = bed.image();
    web.files.put("vdb", scratch);
    bed.protect(
        bed.address("web"),
        Map.of("keep", "7d", "pool", "main", "leaveDisks", true, "exclude", List.of("vdb")));

    web.files.putAll(Map.of("vdb", bed.image(), "vdc", scratch));
    bed.nextDay();

    assertThat(bed.ops.varve().disks().list("main"))
        .extracting(DiskView::address)
        .containsExactly("main/web", "main/web-vdb");
    assertThat(bed.findings(FindingCode.DISK_UNCOVERED)).isEmpty();
  }

  @Test
  void aRepeatedAdoptionKeepsAnExclusionUntilItIsUnset() throws IOException {
    web.files.put("vdb", bed.image());
    bed.protect(
        bed.address("web"), Map.of("keep", "7d", "pool", "main", "exclude", List.of("vdb")));

    bed.protect(bed.address("web"), Map.of("keep", "7d", "pool", "main"));
    assertThat(bed.ops.varve().disks().list("main")).hasSize(1);

    bed.protect("web", Map.of("pool", "main", "unset", List.of("exclude")));
    assertThat(bed.ops.varve().disks().list("main")).hasSize(2);
    assertThat(bed.policy("web").get(ProtectionSetting.EXCLUDE).values()).isEmpty();
  }

  @Test
  void aMirroredDiskThatHasGoneIsReportedUntilThatIsAccepted() throws IOException {
    web.files.put("vdb", bed.image());
    bed.rule(Map.of("keep", "7d", "to", List.of("usb")));
    web.files.remove("vdb");

    bed.nextDay();
    bed.nextDay();

    assertThat(bed.call(ScheduleOperations.UPKEEP, Map.of()).ok()).isTrue();
    bed.follow(bed.findings(FindingCode.DEFINITION_WRONG).getFirst().alternatives().getFirst());
    bed.nextDay();
    assertThat(bed.ops.call(ProtectionOperations.STATUS, new SystemRequest()).attention())
        .noneMatch(AttentionItem::urgent);
  }

  @Test
  void upkeepDoesNotAdviseResumingTheReplicationOfADetachedDisk() throws IOException {
    web.files.put("vdb", bed.image());
    bed.protect(bed.address("web"), Map.of("keep", "7d", "pool", "main", "to", List.of("usb")));
    web.files.remove("vdb");
    web.write("vda", 0, 1);

    bed.nextDay();

    assertThat(bed.call(ScheduleOperations.UPKEEP, Map.of()).events())
        .filteredOn(event -> event.kind() == UpkeepEventKind.FAILED)
        .extracting(UpkeepEvent::text, UpkeepEvent::cure)
        .containsExactly(tuple("not replicated to usb: it has left VM 'web'", null));
    assertThat(bed.findings(FindingCode.DEFINITION_WRONG)).hasSize(1);
    assertThat(bed.findings(FindingCode.REPLICATION_FAILED)).isEmpty();
  }

  @Test
  void aChangeOfTheMirroredDisksIsBackedUpAtOnce() throws IOException {
    web.files.put("vdb", bed.image());
    bed.call(
        BackupOperations.ADD_REPOSITORY,
        Map.of("repository", "safe", "location", folder + "/safe", "password", "secret"));
    bed.rule(Map.of("keep", "7d", "to", List.of("usb", "repo::safe")));

    for (String change : List.of("exclude", "unset")) {
      Map<String, ?> request = Map.of(change, List.of(change.equals("unset") ? "exclude" : "vdb"));
      assertThat(bed.protect("web", request).steps())
          .allMatch(step -> step.problem() == null)
          .anyMatch(step -> step.text().startsWith("took @"))
          .anyMatch(step -> step.text().startsWith("repo::safe has @disks-"));
      assertThat(bed.protect("web", request).steps())
          .anyMatch(step -> step.text().equals("none is due"));
      bed.upkeep();
      assertThat(bed.ops.call(ProtectionOperations.STATUS, new SystemRequest()).attention())
          .noneMatch(AttentionItem::urgent);
    }
    assertThat(bed.ops.varve().snapshots().list(DiskAddress.parse("main/web-vdb"))).hasSize(2);
  }

  @Test
  void aPlanCountsWhatANewRetentionDeletes() throws IOException {
    addRepository();
    bed.rule(Map.of("keep", "7d", "to", List.of("usb", "repo::safe")));
    for (int day = 1; day <= 3; day++) {
      web.write("vda", 0, day);
      bed.nextDay();
    }
    Map<String, Object> shorter = Map.of("keep", "3d", "destKeep", "2d");

    ProtectionReport plan =
        bed.rule(Map.of("keep", "3d", "destKeep", "2d", "dryRun", true)).vms().getFirst();

    assertThat(plan.retention())
        .extracting(RetentionEffect::destination, RetentionEffect::stored, RetentionEffect::deleted)
        .containsExactlyInAnyOrder(
            tuple(null, 4, 1), tuple("usb", 4, 2), tuple("repo::safe", 4, 2));
    assertThat(plan.retention().getLast().text()).contains("24 hours old");
    assertThat(plan.notes()).anyMatch(note -> note.contains("keep less than the VM"));

    bed.rule(shorter);
    bed.upkeep();
    assertThat(bed.ops.varve().snapshots().list(DiskAddress.parse("main/web"))).hasSize(3);
    assertThat(bed.ops.varve().snapshots().list(DiskAddress.parse("usb/web"))).hasSize(2);
    assertThat(bed.call(BackupOperations.LIST, Map.of("repository", "safe")).backups()).hasSize(2);
  }

  @Test
  void aPlanCountsTheSnapshotsThatNoLongerWaitForADestination() throws IOException {
    addRepository();
    bed.protect(
        bed.address("web"),
        Map.of("keep", "2d", "pool", "main", "to", List.of("repo::safe"), "destKeep", "30d"));
    Files.move(folder.resolve("safe"), folder.resolve("unmounted"));
    for (int day = 1; day <= 4; day++) {
      web.write("vda", 0, day);
      bed.nextDay();
    }
    int before = bed.ops.varve().snapshots().list(DiskAddress.parse("main/web")).size();

    ProtectionReport report = bed.protect("web", Map.of("destKeep", "all"));
    bed.upkeep();

    int deleted = before - bed.ops.varve().snapshots().list(DiskAddress.parse("main/web")).size();
    assertThat(deleted).isPositive();
    assertThat(report.retention()).extracting(RetentionEffect::deleted).containsExactly(deleted);
  }

  @Test
  void aMirroredDiskThatHasGoneIsReportedIfAnExcludedOneHasItsDevice() throws IOException {
    web.files.putAll(Map.of("vdb", bed.image(), "vdc", bed.image()));
    bed.protect(
        bed.address("web"),
        Map.of("keep", "7d", "pool", "main", "leaveDisks", true, "exclude", List.of("vdc")));
    web.files.put("vdb", web.files.remove("vdc"));

    bed.protect("web", Map.of("keep", "8d"));
    bed.nextDay();

    assertThat(bed.findings(FindingCode.DEFINITION_WRONG))
        .singleElement()
        .matches(item -> item.message().contains("main/web-vdb"));
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aDiskThatHasGoneIsStillReportedAfterItsVmIsAddedAgain(boolean leaveDisks)
      throws IOException {
    web.files.put("vdb", bed.image());
    Map<String, Object> settings = Map.of("keep", "7d", "pool", "main", "leaveDisks", leaveDisks);
    bed.protect(bed.address("web"), settings);
    web.files.remove("vdb");
    bed.nextDay();

    bed.call(VmOperations.REMOVE, Map.of("vm", "web"));
    if (leaveDisks) {
      bed.protect(bed.address("web"), settings);
    } else {
      bed.ops.varve().vms().add("web", web.address);
    }
    bed.nextDay();

    assertThat(keep("web")).containsExactly("7d");
    assertThat(bed.findings(FindingCode.DEFINITION_WRONG))
        .singleElement()
        .matches(item -> item.message().contains("main/web-vdb"));
  }
}
