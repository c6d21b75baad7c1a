// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.protection.HostProtection;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoredHost;
import io.varve.api.relocate.RelocatedDisk;
import io.varve.api.relocate.RelocationReport;
import io.varve.api.vm.VmGroupOperations;
import io.varve.engine.StoreException;
import io.varve.engine.view.Internals;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.OpsBed;
import io.varve.ops.relocate.AdoptionSet;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

/// A command for several VMs has the same result in any order of their names.
class SeveralVmsTest {
  @TempDir Path folder;

  @TempDir(factory = MemoryFolder.class)
  Path drive;

  private SetUpBed bed;

  @BeforeEach
  void open() throws IOException {
    bed = new SetUpBed(folder, drive);
  }

  @AfterEach
  void close() throws IOException {
    bed.close();
  }

  static Stream<String> orders() {
    return Stream.of("abc", "acb", "bac", "bca", "cab", "cba");
  }

  private static List<String> names(String order) {
    return order.chars().mapToObj(Character::toString).toList();
  }

  private static List<String> succeeded(HostProtection result) {
    return result.vms().stream().filter(ProtectionReport::ok).map(ProtectionReport::vm).toList();
  }

  private List<String> registered() {
    return Internals.of(bed.host.varve).vmDirectory().list().stream()
        .map(VmDirectory.Listing::name)
        .toList();
  }

  @ParameterizedTest
  @MethodSource("orders")
  void theRuleAddsUpTheMirrorsAndRefusesTheLargest(String order) throws IOException {
    List<String> bySize = names(order);
    List<Integer> percent = List.of(20, 35, 65);
    for (int i = 0; i < bySize.size(); i++) {
      SimulatedDomain domain = bed.define(bySize.get(i), "vda");
      Mirrors.Settings settings = new Mirrors.Settings("main", List.of(), false, false);
      Mirrors.Plan plan =
          Internals.of(bed.host.varve).mirrors().enable(domain.address, null, settings, true);
      domain.estimatedData = plan.space().available() / 100 * percent.get(i);
    }

    HostProtection plan = bed.rule(Map.of("pool", "main", "keep", "7d", "dryRun", true));
    HostProtection done = bed.rule(Map.of("pool", "main", "keep", "7d"));

    assertThat(succeeded(plan)).containsExactlyInAnyOrderElementsOf(bySize.subList(0, 2));
    assertThat(succeeded(done)).isEqualTo(succeeded(plan));
    assertThat(done.ok()).isFalse();
    assertThat(registered()).containsExactlyInAnyOrderElementsOf(bySize.subList(0, 2));
  }

  @Test
  void aDomainWithAnInvalidNameDoesNotTakeThatOfAnother() throws IOException {
    bed.define("my vm", "vda");
    SimulatedDomain valid = bed.define("my-vm", 256 << 10, "vda");

    assertThat(bed.rule(Map.of("pool", "main", "keep", "7d")).ok()).isTrue();

    assertThat(Internals.of(bed.host.varve).vmDirectory().guest("my-vm").orElseThrow().uuid())
        .isEqualTo(valid.uuid);
  }

  @Test
  void adoptionsThatWouldShareADiskNameChangeNothing() throws IOException {
    Map<String, String> vms = Map.of("a", "web", "b", "web-vdb", "c", "db");
    bed.define("web", "vda", "vdb");
    bed.define("web-vdb", "vda");
    bed.define("db", "vda");

    for (String order : orders().toList()) {
      List<String> list = names(order).stream().map(vms::get).map(bed::address).toList();
      for (boolean dryRun : List.of(true, false)) {
        Map<String, ?> protect =
            Map.of("vms", list, "keep", "7d", "pool", "main", "dryRun", dryRun);
        assertThat(OpsBed.refusal(() -> bed.call(ProtectionOperations.PROTECT_GROUP, protect)))
            .isEqualTo("disk-exists");
      }
      Map<String, ?> snapshot = Map.of("vms", list, "name", "one", "adopt", true);
      assertThat(OpsBed.refusal(() -> bed.call(VmGroupOperations.SNAPSHOT, snapshot)))
          .isEqualTo("disk-exists");
      assertThat(registered()).isEmpty();
    }
  }

  @Test
  void theCopiesOfAdoptionsAreAddedUpByFileSystem() throws IOException {
    try (OpsBed ops = new OpsBed(folder.resolve("other"))) {
      ops.pool("one");
      ops.pool("two");
      long bytes = Files.getFileStore(folder).getUsableSpace() / 100 * 38;
      List<RelocationReport> all =
          Stream.of("one/a", "two/b", "one/c")
              .map(to -> List.of(new RelocatedDisk("vda", "/image", to, List.of(), bytes, false)))
              .map(disks ->
                  new RelocationReport(disks.getFirst().to(), false, disks, List.of(), List.of()))
              .toList();

      AdoptionSet.check(all.subList(0, 2), Map.of(), ops.contextOf(OpsBed.ADMIN));
      assertThatThrownBy(() -> AdoptionSet.check(all, Map.of(), ops.contextOf(OpsBed.ADMIN)))
          .isInstanceOf(StoreException.class);
    }
  }

  /// The guides' recipes, with a VM that cannot be protected before, between and after the others.
  @ParameterizedTest
  @CsvSource({
    "abcd, main, repo::usb",
    "cdba, main, backup",
    "dabc, backup, none",
  })
  void theOtherVmsAreProtectedAndRestoredIfOneFails(String order, String pool, String to)
      throws IOException {
    List<String> names = names(order);
    String source = to.equals("none") ? pool : to;
    if (to.startsWith("repo::")) {
      bed.drives.add(to, drive.resolve("vms"), false);
    }
    Files.delete(bed.define(names.getFirst(), "vda").files.get("vda"));
    List<SimulatedDomain> good =
        List.of(
            bed.define(names.get(1), "vda"),
            bed.define(names.get(2), "vda", "vdb"),
            bed.define(names.get(3), 256 << 10, "vda"));
    Map<String, Object> rule = new HashMap<>(Map.of("pool", pool, "keep", "7d", "dryRun", true));
    if (!to.equals("none")) {
      rule.putAll(Map.of("to", List.of(to), "destKeep", "14d"));
    }
    HostProtection plan = bed.rule(rule);
    rule.put("dryRun", false);
    HostProtection done = bed.rule(rule);
    assertThat(succeeded(done)).containsExactlyInAnyOrderElementsOf(names.subList(1, 4));
    assertThat(succeeded(plan)).isEqualTo(succeeded(done));
    assertThat(List.of(plan.ok(), done.ok())).containsOnly(false);

    assertThat(bed.rule(Map.of("except", List.of(names.getFirst()))).ok()).isTrue();
    for (int i = 0; i < good.size(); i++) {
      good.get(i).write("vda", i, 0x10 + i);
    }
    bed.nextDay();

    Map<String, GuestState> lost = new HashMap<>();
    for (SimulatedDomain each : good) {
      lost.put(each.name, each.read());
      for (Path image : each.files.values()) {
        Files.delete(image);
      }
    }
    Host other = bed.drives.newHost("kvm2");
    if (to.startsWith("repo::")) {
      bed.drives.add(other, to, drive.resolve("vms"), false);
    } else {
      other.varve.pools().rescan(drive.resolve("backup"));
    }
    RestoredHost restored =
        DriveBed.call(
            other,
            RestoreOperations.RESTORE_HOST,
            Map.of("source", source, "pool", "main", "libvirt", other.libvirt.uri()));
    assertThat(restored.vms()).hasSize(good.size());
    for (SimulatedDomain each : good) {
      assertThat(
              SimulatedLibvirt.at(each.address.replace(bed.host.libvirt.uri(), other.libvirt.uri()))
                  .read())
          .isEqualTo(lost.get(each.name));
    }
  }

  @Test
  void aRuleWithAnotherPoolNamesTheMirrorsThatStay() throws IOException {
    bed.define("web", "vda");
    bed.rule(Map.of("pool", "backup", "keep", "7d"));
    bed.define("db", "vda");

    assertThat(bed.rule(Map.of("pool", "main")).ok()).isTrue();

    assertThat(bed.host.warnings)
        .singleElement()
        .asString()
        .contains("varve vm move web --pool main");
    bed.nextDay();
    assertThat(bed.snapshots("backup/web")).hasSize(2);
    assertThat(bed.snapshots("main/db")).hasSize(2);
  }
}
