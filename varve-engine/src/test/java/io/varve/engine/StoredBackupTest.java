// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.VmFile;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.Closeable;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.UUID;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// What a sender's requests can do to `shop@monday`, a stored snapshot of a VM with two disks.
class StoredBackupTest {
  @TempDir Path root;
  private TestBed here;
  private TestBed there;
  private ReplicaLink link;
  private FakeVm vm;

  @BeforeEach
  void start() throws IOException {
    here = new TestBed(root.resolve("here")).withPool().withDisk("a", MIB).withDisk("b", MIB);
    there = new TestBed(root.resolve("there")).withPool();
    there.varve.pools().create(PoolSpec.virtual("new", root.resolve("new")));
    link = new ReplicaLink(here, there);
    Disks disks = here.varve.disks();
    vm = new FakeVm("stored-" + root.getFileName(), disks.path(at("a")), disks.path(at("b")));
    vm.has(new VmFile("uefi-vars", Files.writeString(root.resolve("vars"), "first")));
    vm.write("vda", 0, 1, BLOCK);
    here.varve.vms().add("shop", vm.address());
    here.varve.vms().snapshot("shop", "monday", VmSnapshotSpec.PLAIN);
    here.withDisk("c", MIB).varve.snapshots().create(at("c"), "monday", SnapshotKindChoice.AUTO);
    send("disk:c");
  }

  @AfterEach
  void close() throws IOException {
    vm.close();
    here.close();
    there.close();
  }

  private void send(String what) {
    assertThat(link.sendAll(what, Copies.Snapshotting.NEVER).failed()).isEmpty();
  }

  private UUID id(String snapshot) {
    return here.varve.snapshots().show(at(snapshot)).id();
  }

  /// Sends lines that are separated by `;`, and returns the answers. `A` stands for the id of
  /// `a@monday`, and `SOURCE` for a disk of the sender's pool.
  private String request(String lines) {
    String text = lines.replace("SOURCE", here.varve.pools().show("p").id() + "/" + new UUID(0, 1));
    for (String disk : List.of("a", "b", "c")) {
      text =
          text.replaceAll(
              "\\b" + disk.toUpperCase(Locale.ROOT) + "\\b", id(disk + "@monday").toString());
    }
    byte[] bytes = (text.replace(';', '\n') + "\n").getBytes(StandardCharsets.UTF_8);
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    there.varve.copies().receive("p", null, new ByteArrayInputStream(bytes), out);
    return out.toString(StandardCharsets.UTF_8);
  }

  private String state(String vmName, String entries) {
    return request(
        "state %s %s other 1 MEMORY MEMORY other %d -;%s"
            .formatted(new UUID(0, 2), vmName, entries.split(";", -1).length, entries));
  }

  private List<ReplicaState> states() {
    return link.read(ReplicaReader::list).states();
  }

  private Restores.Plan plan(String snapshot) {
    return plan(null, snapshot);
  }

  private Restores.Plan plan(UUID id, String snapshot) {
    return plan("shop", id, snapshot);
  }

  private Restores.Plan plan(String name, UUID id, String snapshot) {
    Restores.Transport transport =
        new Restores.Transport() {
          @Override
          public ReplicaReader connect() {
            return Internals.of(there.varve).replicas().open("p");
          }

          @Override
          public Closeable export(Path socket, ReplicaReader reader, List<Restores.Disk> disks) {
            throw new AssertionError("a preview exports nothing");
          }

          @Override
          public void serving(Restores.Plan plan) {}
        };
    return Internals.of(there.varve)
        .restores()
        .preview(
            Restores.Spec.of("p", name, "new")
                .snapshot(snapshot)
                .name("shop")
                .mode(Restores.Mode.DISKS_ONLY)
                .vmId(id)
                .build(),
            transport);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "member a A vdy;member b B vdz;file memory 0",
        "member a A vda;member b B vdb;file memory 1",
        "member a A vda;member b B vdb;member c C vdc"
      })
  void aCompleteStateGainsNothing(String entries) {
    send("vm:shop");
    List<ReplicaState> before = states();

    assertThat(state("shop", entries)).contains("refused CONFLICT");
    assertThat(states()).isEqualTo(before);
  }

  @Test
  void aPartialStateGainsOnlyItsMissingDevice() {
    send("disk:a");
    ReplicaState before = states().getFirst();

    assertThat(state("shop", "member a A vdb;member c C vda")).contains("refused CONFLICT");
    assertThat(state("shop", "member a A vda;member c C vdc")).contains("refused CONFLICT");
    assertThat(state("other", "member a A vda;member c C vdb;missing vdx")).endsWith("done\n");

    ReplicaState after = states().getFirst();
    assertThat(after.missingDisks()).isEmpty();
    assertThat(after)
        .usingRecursiveComparison()
        .ignoringFields("id", "disks", "missingDisks")
        .isEqualTo(before);
  }

  @Test
  void theFirmwareOutlivesADiskThatTheSenderAdded() {
    send("disk:a");
    state("shop", "member a A vda;member c C vdb");

    there.varve.snapshots().delete(List.of(at("c@monday")), Duration.ZERO);
    there.runJobs();

    assertThat(states().getFirst().files()).containsKey("file-uefi-vars");
  }

  @Test
  void aStateCannotMakeTheListingUnreadable() {
    send("vm:shop");
    // Each of these takes three bytes when the receiver encodes it.
    String text = "!".repeat(6000);

    state(text, "member c C vda");
    state("other", "member c C " + text);
    state("other", "member c C vda;missing " + text);

    assertThat(states()).hasSize(1);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "head a SOURCE A other - 0 h;head b SOURCE B % - 0 h",
        "label a SOURCE A other % true;label b SOURCE B other % true",
        "rename a SOURCE x;rename b SOURCE a;rename x SOURCE b",
        "succeed a SOURCE 1 h A",
        "put a SOURCE A - % monday 1 true % 1;changes 512 0 0 00 true"
      })
  void theBackupIsRestoredAsItWasStored(String requests) {
    send("vm:shop");
    List<String> before = devices(plan("monday"));

    assertThat(request(requests)).doesNotContain("refused");

    assertThat(devices(plan("monday"))).isEqualTo(before);
    assertThat(there.varve.schedules().remarks(at("p/a")).values())
        .noneMatch(SnapshotRemark::scheduled);
  }

  private static List<String> devices(Restores.Plan plan) {
    return plan.disks().stream().map(disk -> disk.device() + " " + disk.snapshot()).toList();
  }

  /// The ids that the refusal of an ambiguous name offers.
  private List<String> choices(String snapshot) {
    RefusedException refusal = catchThrowableOfType(RefusedException.class, () -> plan(snapshot));
    assertThat(refusal.code()).isEqualTo(ProblemCode.CONFLICT);
    return Pattern.compile("#([0-9a-f-]{36})")
        .matcher(refusal.cure())
        .results()
        .map(each -> each.group(1))
        .toList();
  }

  private List<List<String>> eachVm(String snapshot) {
    return choices(snapshot).stream()
        .map(id -> devices(plan(UUID.fromString(id), snapshot)))
        .toList();
  }

  @Test
  void anotherDiskCannotTakeTheNameOfTheVm() {
    send("vm:shop");
    List<String> before = devices(plan(null));

    request("head a SOURCE A other - 0 h;head b SOURCE B other - 0 h;head c SOURCE C shop - 0 h");

    assertThat(eachVm(null)).hasSize(2).contains(before);
  }

  @Test
  void aSnapshotOfOneDiskCannotTakeTheNameOfAVmSnapshot() {
    send("vm:shop");
    List<String> before = devices(plan("monday"));
    for (String disk : List.of("a", "b")) {
      here.varve.snapshots().rename(at(disk + "@monday"), "aside");
      here.varve.snapshots().create(at(disk), "monday", SnapshotKindChoice.AUTO);
      send("disk:" + disk);
    }

    assertThat(devices(plan("#" + choices("monday").getFirst()))).isEqualTo(before);
  }

  @Test
  void theStateOfAnotherVmDoesNotHideASnapshot() {
    send("disk:a");
    here.varve.vms().remove("shop");
    UUID other = new UUID(0, 7);
    request(
        "head c SOURCE C shop %s 0 h;head a SOURCE A x %s 0 h;state %2$s x x 1 OFF OFF x 1 %2$s;member c C vda"
            .formatted(new UUID(0, 8), other));
    UUID stored = there.varve.snapshots().show(at("c@monday")).id();

    assertThat(devices(plan("#" + stored))).containsExactly(" " + stored);
  }

  @Test
  void aVmThatIsRegisteredAgainKeepsItsBackups() {
    send("vm:shop");
    List<String> before = devices(plan("monday"));
    here.varve.vms().remove("shop");
    here.varve.vms().add("shop", vm.address());
    here.varve.vms().snapshot("shop", "tuesday", VmSnapshotSpec.PLAIN);
    send("vm:shop");

    assertThat(states())
        .extracting(ReplicaState::vmId)
        .doesNotContainNull()
        .doesNotHaveDuplicates();
    assertThat(plan(null).snapshot()).isEqualTo("tuesday");
    assertThat(devices(plan("monday"))).isEqualTo(before);
  }

  @Test
  void aNewerSnapshotOfTheSameNameDoesNotTakeItsPlace() throws IOException {
    send("vm:shop");
    List<String> before = devices(plan("monday"));
    here.varve.vms().remove("shop");
    Path file = here.withDisk("d", MIB).varve.disks().path(at("d"));
    try (FakeVm second = new FakeVm("second-" + root.getFileName(), file)) {
      here.varve.vms().add("shop", second.address());
      here.varve.vms().snapshot("shop", "monday", VmSnapshotSpec.PLAIN);
      send("vm:shop");
    }

    assertThat(eachVm("monday")).hasSize(2).contains(before);
    assertThat(eachVm(null)).hasSize(2).contains(before);
  }

  @Test
  void aNameThatAnotherSnapshotHadIsRefusedWithBoth() {
    send("vm:shop");
    List<String> before = devices(plan("monday"));
    here.varve.snapshots().rename(at("a@monday"), "aside");
    here.varve.snapshots().rename(at("b@monday"), "aside");
    here.varve.vms().snapshot("shop", "monday", VmSnapshotSpec.PLAIN);
    send("vm:shop");

    assertThat(choices("monday").stream().map(id -> devices(plan("#" + id))))
        .hasSize(2)
        .containsOnlyOnce(before);
  }

  @Test
  void anUnfinishedFirstTransferIsRestoredOnlyByName() throws IOException {
    vm.write("vdb", 0, 2, MIB);
    here.varve.vms().snapshot("shop", "tuesday", VmSnapshotSpec.PLAIN);
    assertThat(link.breakingAfter(MIB / 2).sendAll("vm:shop", Copies.Snapshotting.NEVER).failed())
        .isNotEmpty();
    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> plan("a", null, null))
        .matches(e -> e.code() == ProblemCode.DISK_NOT_FOUND);
    assertThat(plan("a", null, "tuesday").disks()).hasSize(1);
  }
}
