// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.model.HoldView;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.view.Internals;
import io.varve.engine.view.VmSnapshotEdits;
import io.varve.engine.vm.FakeVm;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A VM's snapshot is the disk snapshots that its record lists, whatever their names are. The VM
/// `web` has the disks `web` and `data`.
class VmSnapshotRecordTest {
  @TempDir Path root;
  private TestBed bed;
  private VmSnapshotEdits edits;
  private final List<FakeVm> vms = new ArrayList<>();

  @BeforeEach
  void start() {
    bed = new TestBed(root).withPool();
    List.of("web", "data", "extra").forEach(disk -> bed.withDisk(disk, 16L * BLOCK));
    edits = Internals.of(bed.varve).snapshotEdits();
  }

  @AfterEach
  void end() throws IOException {
    for (FakeVm vm : vms) {
      vm.close();
    }
    bed.close();
  }

  private FakeVm define(String name, String... disks) throws IOException {
    Path[] files =
        Stream.of(disks).map(disk -> bed.varve.disks().show(at(disk)).file()).toArray(Path[]::new);
    FakeVm vm = new FakeVm(name + "-" + root.getFileName(), files).persistent();
    vm.shutDown();
    vms.add(vm);
    return vm;
  }

  private void add(String name, String... disks) throws IOException {
    bed.varve.vms().add(name, define(name, disks).address());
  }

  /// Gives `web` other disks.
  private void redefine(String... disks) throws IOException {
    vms.removeFirst().close();
    define("web", disks);
    bed.varve.vms().snapshot("web", "after-" + String.join("-", disks), VmSnapshotSpec.PLAIN);
  }

  private void take(String name) {
    bed.varve.vms().snapshot("web", name, VmSnapshotSpec.PLAIN);
  }

  private void takeSingly(String name, String... disks) {
    for (String disk : disks) {
      bed.varve.snapshots().create(at(disk), name, SnapshotKindChoice.AUTO);
    }
  }

  private List<String> names(String vm) {
    return bed.varve.vms().show(vm).snapshots().stream().map(VmSnapshotView::name).toList();
  }

  private VmSnapshotView view(String name) {
    return bed.varve.vms().show("web").snapshots().stream()
        .filter(each -> each.name().equals(name))
        .findFirst()
        .orElseThrow();
  }

  private List<String> on(String disk) {
    return bed.varve.snapshots().list(at(disk)).stream().map(SnapshotView::name).toList();
  }

  private List<String> holders(String disk) {
    return bed.varve.snapshots().holds(at(disk)).stream().map(HoldView::holder).toList();
  }

  private void revert(String name) {
    bed.varve.vms().revert("web", name, VmRevertSpec.PLAIN);
  }

  @Test
  void snapshotsOfOneNameAreNoSnapshotOfTheVm() throws IOException {
    bed.clockStands();
    add("web", "web", "data");
    takeSingly("same", "web", "data");

    assertThat(names("web")).isEmpty();
    assertThatExceptionOfType(NotFoundException.class).isThrownBy(() -> revert("same"));
    assertThatExceptionOfType(NotFoundException.class)
        .isThrownBy(() -> bed.varve.vms().delete("web", "same", null));
    assertThatExceptionOfType(NotFoundException.class)
        .isThrownBy(() -> bed.varve.vms().clone("web", "same", List.of("copy"), false));
    assertThat(on("data")).containsExactly("same");
  }

  @Test
  void aLaterDisksSnapshotOfTheSameNameIsNeitherRevertedNorDeleted() throws IOException {
    add("web", "web");
    take("adopted");
    takeSingly("adopted", "data");
    bed.write("data", 0, 7, BLOCK);
    redefine("web", "data");

    assertThat(view("adopted").excluded()).containsExactly("p/data");
    assertThat(view("adopted").ids()).containsOnlyKeys("p/web");
    revert("adopted");
    assertThat(bed.read("data", 0)).isEqualTo(7);
    assertThat(bed.varve.vms().delete("web", "adopted", null)).containsOnlyKeys(at("p/web"));
    assertThat(on("data")).contains("adopted");
  }

  @Test
  void olderSnapshotsGetARecordOnlyIfTheyAreOneInstant() throws IOException {
    bed.clockStands();
    takeSingly("together", "web", "data");
    takeSingly("apart", "web");
    bed.passes(Duration.ofSeconds(1));
    takeSingly("apart", "data");
    String address = define("web", "web", "data").address();
    assertThat(bed.diesBefore("record", varve -> varve.vms().add("web", address))).isTrue();
    assertThat(names("web")).containsExactly("together");

    take("new");
    redefine("web", "data", "extra");

    assertThat(names("web")).containsExactly("together", "new", "after-web-data-extra");
    assertThat(view("together").excluded()).containsExactly("p/extra");
  }

  @Test
  void aVmWithOneDiskHasAllItsSnapshots() throws IOException {
    takeSingly("before", "web");
    add("web", "web");
    takeSingly("after", "web");

    assertThat(names("web")).containsExactly("before", "after");
    revert("before");
  }

  @Test
  void aDiskDoesNotBringTheSnapshotsOfItsFormerVm() throws IOException {
    add("web", "web", "data");
    take("one");
    redefine("web");
    add("other", "extra", "data");

    assertThat(names("other")).isEmpty();
    assertThat(view("one").detached()).containsExactly("p/data");
  }

  @Test
  void changesReachAllMembersIncludingADetachedOne() throws IOException {
    add("web", "web", "data");
    take("one");
    redefine("web");

    edits.rename(at("web@one"), "good");
    assertThat(on("data")).containsExactly("good");
    edits.hold(at("web@good"), "ann", "");
    assertThat(holders("data")).containsExactly("ann");
    edits.release(at("web@good"));
    assertThat(holders("data")).isEmpty();
    assertThat(holders("web")).isEmpty();
    bed.varve.vms().delete("web", "good", Duration.ofHours(1));
    assertThat(on("data")).isEmpty();
    edits.undelete(at("web@good"), "back");
    assertThat(view("back").ids()).containsOnlyKeys("p/web", "p/data");
  }

  @Test
  void aRefusalOnOneDiskChangesNoOther() throws IOException {
    add("web", "web", "data");
    take("one");
    takeSingly("good", "web");
    edits.hold(at("p/data@one"), "bob", "");

    assertThatExceptionOfType(AlreadyExistsException.class)
        .isThrownBy(() -> edits.rename(at("web@one"), "good"));
    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> edits.hold(at("web@one"), "ann", ""));
    assertThat(on("data")).containsExactly("one");
    assertThat(holders("web")).isEmpty();

    edits.hold(at("web@one"), "bob", "");
    assertThat(holders("web")).containsExactly("bob");
  }

  @Test
  void anInterruptedRenameCanBeRepeated() throws IOException {
    add("web", "web", "data");
    take("n0");
    int step = 0;
    while (true) {
      DiskAddress old = at("web@n" + step);
      String name = "n" + (step + 1);
      if (!bed.diesAt(step, varve -> Internals.of(varve).snapshotEdits().rename(old, name))) {
        break;
      }
      List.of("web", "data").forEach(disk -> bed.varve.disks().finish(at(disk)));
      if (!names("web").contains(name)) {
        edits.rename(old, name);
      }
      assertThat(view(name).problem()).isNull();
      step++;
    }
    assertThat(step).isGreaterThan(2);
  }

  @Test
  void aMemberThatWasRenamedByItselfStaysAMember() throws IOException {
    add("web", "web", "data");
    take("one");
    edits.rename(at("p/data@one"), "mine");
    bed.write("data", 0, 7, BLOCK);
    takeSingly("one", "data");

    assertThat(on("web")).containsExactly("one");
    assertThat(view("one").problem()).contains("p/data@mine");
    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> revert("one"))
        .matches(e -> e.cure().endsWith("varve snapshot rename web@one one"));

    edits.rename(at("web@one"), "whole");
    revert("whole");
    assertThat(bed.read("data", 0)).isZero();
    assertThat(on("data")).contains("whole", "one");
  }

  @Test
  void aNameIsTakenEvenIfTheVmHasNoneOfItsDisks() throws IOException {
    add("web", "web");
    take("one");
    redefine("data");

    assertThat(view("one").detached()).containsExactly("p/web");
    assertThatExceptionOfType(AlreadyExistsException.class).isThrownBy(() -> take("one"));
  }

  @Test
  void aNameThatMeansAVmAndAnotherDiskIsRefused() throws IOException {
    add("web", "data", "extra");
    take("one");
    takeSingly("one", "web");

    assertThatExceptionOfType(InvalidRequestException.class)
        .isThrownBy(() -> edits.members(at("web@one")))
        .matches(e -> e.code() == ProblemCode.AMBIGUOUS_DISK);
  }
}
