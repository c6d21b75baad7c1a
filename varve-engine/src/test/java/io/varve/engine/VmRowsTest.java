// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.row.RawRow;
import io.varve.engine.internal.store.row.RawRows;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.Keep;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.FakeVm;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A VM with a disk in each of two pools, seen from two homes.
class VmRowsTest {
  @TempDir Path root;
  private TestBed first;
  private TestBed second;
  private Path fast;
  private FakeVm vm;

  @BeforeEach
  void start() throws IOException {
    first = new TestBed(root.resolve("first")).withPool().withDisk("a", MIB);
    second = new TestBed(root.resolve("second"));
    fast = root.resolve("fast");
    first.varve.pools().create(PoolSpec.virtual("fast", fast));
    first.varve.disks().create("fast", "b", DiskSpec.of(MIB));
    vm = new FakeVm("rows", file("fast/b"), file("p/a"));
  }

  @AfterEach
  void end() throws IOException {
    vm.close();
    first.close();
    second.close();
  }

  private Path file(String disk) {
    return first.varve.disks().path(at(disk));
  }

  private void addToFirstHome() {
    first.varve.vms().add("shop", vm.address());
  }

  private void shareBothPools() {
    second.varve.pools().rescan(first.folder);
    second.varve.pools().rescan(fast);
  }

  private static List<String> disks(TestBed home, String name) {
    return home.varve.vms().show(name).disks().stream().map(VmDiskView::disk).toList();
  }

  private static List<String> names(TestBed home) {
    return home.varve.vms().list().stream().map(VmView::name).toList();
  }

  private static void schedule(Varve varve, String keep) {
    varve
        .schedules()
        .set(
            new Schedule(
                varve.schedules().subject("vm:shop"),
                Keep.parse(keep),
                Cadence.HOURLY,
                100,
                false));
  }

  private static List<String> schedules(TestBed home) {
    return home.varve.schedules().list().stream()
        .map(view -> view.schedule().subject() + " " + view.schedule().keep())
        .toList();
  }

  private static List<UpkeepEvent> upkeep(TestBed home) {
    List<UpkeepEvent> events = new ArrayList<>();
    home.varve.schedules().run(null, false, events::add, Schedules.Hooks.NONE);
    return events;
  }

  private static void snapshot(TestBed home, String name) {
    home.varve.vms().snapshot(name, "s", VmSnapshotSpec.PLAIN);
  }

  @Test
  void anotherHomeSeesTheVmAndIsToldHowToConnectIt() {
    addToFirstHome();
    schedule(first.varve, "24h");
    shareBothPools();

    VmView seen = second.varve.vms().show("shop");
    assertThat(seen.status()).isEqualTo(VmStatus.UNREACHABLE);
    assertThat(seen.cure()).contains("varve vm add shop");
    assertThat(disks(second, "shop")).containsExactly("fast/b", "p/a");
    assertThat(schedules(second)).containsExactly("VM shop 24h");
    assertThatThrownBy(() -> snapshot(second, "shop")).hasMessageContaining("varve vm add shop");
    assertThat(first.books()).content().contains("shop").doesNotContain(vm.address());

    second.varve.vms().add("web", vm.address());
    assertThat(names(second)).containsExactly("web");
    assertThat(schedules(second)).containsExactly("VM web 24h");
    assertThat(names(first)).containsExactly("shop");
    snapshot(second, "web");
  }

  @Test
  void aVmThatIsOffIsConnectedByItsName() throws IOException {
    addToFirstHome();
    vm.close();
    shareBothPools();

    assertThat(second.varve.vms().add("shop", vm.address()).status()).isEqualTo(VmStatus.OFF);
    snapshot(second, "shop");
    assertThat(first.varve.vms().show("shop").snapshots()).hasSize(1);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aMissingPoolIsNamedAndNothingIsDoneInPart(boolean running) throws IOException {
    addToFirstHome();
    second.varve.pools().rescan(first.folder);
    if (!running) {
      vm.close();
    }
    second.varve.vms().add("shop", vm.address());

    for (Runnable operation :
        List.<Runnable>of(
            () -> snapshot(second, "shop"),
            () -> second.varve.vms().clone("shop", null, List.of("copy"), false),
            () -> schedule(second.varve, "3"))) {
      assertThatThrownBy(operation::run)
          .isInstanceOf(RefusedException.class)
          .hasMessageContaining("'fast'");
    }
    vm.close();
    assertThatThrownBy(() -> second.varve.vms().delete("shop", new VmDeleteSpec(null, false)))
        .hasMessageContaining("'fast'");
    assertThat(first.varve.snapshots().list(at("a"))).isEmpty();
    assertThat(disks(first, "shop")).containsExactly("fast/b", "p/a");
  }

  @Test
  void thePoolsOfAVmAreKnownInEveryHome() {
    addToFirstHome();
    shareBothPools();

    for (TestBed bed : List.of(first, second)) {
      assertThat(Internals.of(bed.varve).poolsOfVm("shop")).containsExactly("fast", "p");
      assertThat(Internals.of(bed.varve).poolsOfVm("none")).isEmpty();
    }
  }

  @Test
  void aCallerWhoSeesOnePoolCannotChangeTheVm() {
    addToFirstHome();
    Vms limited = Internals.of(first.varve).view(ProgressListener.NONE, Set.of("p")).vms();

    assertThat(limited.list()).extracting(VmView::name).containsExactly("shop");
    assertThatThrownBy(() -> limited.snapshot("shop", "s", VmSnapshotSpec.PLAIN))
        .hasMessageContaining("no access")
        .hasMessageNotContaining("fast");
    assertThatThrownBy(() -> limited.remove("shop")).hasMessageContaining("no access");
    assertThat(first.varve.snapshots().list(at("a"))).isEmpty();
    shareBothPools();
    assertThat(disks(second, "shop")).containsExactly("fast/b", "p/a");
  }

  @Test
  void aCallerWhoSeesNoneOfItsPoolsDoesNotSeeTheVm() {
    addToFirstHome();
    schedule(first.varve, "24h");
    first.varve.pools().create(PoolSpec.virtual("own", root.resolve("own")));
    Varve limited = Internals.of(first.varve).view(ProgressListener.NONE, Set.of("own"));

    assertThat(limited.vms().list()).isEmpty();
    assertThat(limited.schedules().list()).isEmpty();
    for (Runnable operation :
        List.<Runnable>of(
            () -> limited.vms().show("shop"),
            () -> limited.vms().snapshot("shop", "s", VmSnapshotSpec.PLAIN),
            () -> limited.vms().clone("shop", null, List.of("copy"), false),
            () -> limited.vms().previewDelete("shop"),
            () -> limited.vms().remove("shop"))) {
      assertThatThrownBy(operation::run).hasMessageContaining("there is no VM 'shop'");
    }
  }

  @Test
  void anOfflinePoolIsNamed() throws IOException {
    addToFirstHome();
    vm.close();
    Files.move(fast, root.resolve("unmounted"));

    assertThatThrownBy(() -> snapshot(first, "shop"))
        .hasMessageContaining("pool 'fast' is not there");
    assertThat(first.varve.snapshots().list(at("p/a"))).isEmpty();
  }

  @Test
  void rowsConvergeAfterACrashBetweenTwoPools() throws IOException {
    shareBothPools();
    assertThat(first.diesAt(1, varve -> varve.vms().add("shop", vm.address()))).isTrue();
    vm.close();
    second.varve.vms().add("shop", vm.address());

    assertThat(disks(first, "shop")).containsExactly("fast/b", "p/a");
    assertThatThrownBy(() -> snapshot(second, "shop"))
        .hasMessageContaining("in pool 'p' is missing or outdated");

    first.varve.vms().recover();
    snapshot(second, "shop");
    assertThat(first.varve.snapshots().list(at("p/a"))).hasSize(1);
  }

  @Test
  void aScheduleThatReachedOnePoolReachesTheOther() {
    addToFirstHome();
    schedule(first.varve, "24h");
    assertThat(first.diesAt(1, varve -> schedule(varve, "48h"))).isTrue();
    assertThat(schedules(first)).containsExactly("VM shop 48h");

    first.varve.vms().recover();
    second.varve.pools().rescan(first.folder);
    assertThat(schedules(second)).containsExactly("VM shop 48h");
  }

  @Test
  void aPoolThatTheVmLeftForgetsIt() throws IOException {
    addToFirstHome();
    schedule(first.varve, "24h");
    vm.close();
    vm = new FakeVm("rows", file("p/a"));
    snapshot(first, "shop");

    second.varve.pools().rescan(fast);
    assertThat(names(second)).isEmpty();
    assertThat(schedules(first)).containsExactly("VM shop 24h");
  }

  @Test
  void aVmOfTheSameNameInAnotherPoolGetsNoConnection() throws IOException {
    addToFirstHome();
    schedule(first.varve, "24h");
    second.varve.pools().create(PoolSpec.virtual("own", root.resolve("own")));
    Path own = second.varve.disks().create("own", "c", DiskSpec.of(MIB)).file();
    try (FakeVm other = new FakeVm("other", own)) {
      second.varve.vms().add("shop", other.address());
      shareBothPools();

      assertThat(names(second))
          .satisfiesExactly(
              name -> assertThat(disks(second, name)).containsExactly("own/c"),
              name -> assertThat(name).matches("shop-\\p{XDigit}{8}"));
      assertThat(schedules(second)).singleElement().asString().startsWith("VM shop-");
    }
  }

  @Test
  void anotherHomeLeavesTheScheduleToItsOwnerUntilItIsOverdue() {
    addToFirstHome();
    schedule(first.varve, "24h");
    shareBothPools();
    assertThat(upkeep(first)).extracting(UpkeepEvent::kind).containsExactly(UpkeepEvent.Kind.TAKEN);
    second.passes(Duration.ofMinutes(10));
    assertThat(upkeep(second)).isEmpty();

    second.passes(Duration.ofHours(1));
    assertThat(upkeep(second)).extracting(UpkeepEvent::kind).containsExactly(UpkeepEvent.Kind.NOTE);
    second.passes(Duration.ofHours(1));
    assertThat(upkeep(second))
        .singleElement()
        .satisfies(event -> {
          assertThat(event.kind()).isEqualTo(UpkeepEvent.Kind.FAILED);
          assertThat(event.cure()).contains("varve vm add shop");
        });
  }

  @Test
  void removingAVmKeepsItsScheduleUntilThatIsRemovedToo() {
    addToFirstHome();
    schedule(first.varve, "24h");
    shareBothPools();

    second.varve.vms().remove("shop");
    assertThat(names(second)).isEmpty();
    assertThat(schedules(first)).containsExactly("VM shop 24h");

    first.varve.vms().remove("shop");
    addToFirstHome();
    assertThat(schedules(first)).containsExactly("VM shop 24h");

    first.varve.vms().remove("shop");
    first.varve.schedules().remove(first.varve.schedules().subject("vm:shop"));
    assertThat(names(first)).isEmpty();
    assertThat(schedules(second)).isEmpty();
  }

  @Test
  void aRescanKeepsTheVm() throws IOException {
    addToFirstHome();
    schedule(first.varve, "24h");
    vm.close();

    first.varve.pools().rescan("p", RescanSpec.REFUSE);
    first.varve.pools().rescan("fast", RescanSpec.REFUSE);

    assertThat(disks(first, "shop")).containsExactly("fast/b", "p/a");
    assertThat(schedules(first)).containsExactly("VM shop 24h");
  }

  @Test
  void aRowWithAPathAsItsNameIsReportedAndNotListed() {
    addToFirstHome();
    shareBothPools();
    first.changeRows(tx -> {
      for (PoolRow pool : tx.pools()) {
        RawRow row = ((RawRows) tx).rawRows(pool.id(), "vm").getFirst();
        List<String> fields = new ArrayList<>(row.fields());
        fields.replaceAll(field -> "shop".equals(field) ? "../shop" : field);
        ((RawRows) tx).putRawRow(pool.id(), new RawRow("vm", row.key(), null, fields));
      }
    });
    List<String> warnings = new ArrayList<>();

    assertThat(second.warningTo(warnings).vms().list()).isEmpty();
    assertThat(warnings).hasSize(2).allMatch(warning -> warning.contains("invalid name"));
  }
}
