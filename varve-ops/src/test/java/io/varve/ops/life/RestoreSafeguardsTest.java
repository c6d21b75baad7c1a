// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskSession;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.ExportSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.ManagedSave;
import io.varve.image.LayerFormat;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.testkit.MemoryFolder;
import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What a restore refuses, and what it keeps of a VM that it replaces. Unlike [ReplaceTest], it
/// runs no upkeep, so it is quick enough for mutation testing. The VM `web` has the disks `a` and
/// `b`.
class RestoreSafeguardsTest {
  @TempDir(factory = MemoryFolder.class)
  Path folder;

  private final List<String> steps = new ArrayList<>();
  private Consumer<String> beforeStep = _ -> {};
  private Varve varve;
  private SimulatedLibvirt.Daemon libvirt;
  private SimulatedDomain web;
  private boolean trusted;
  private boolean allowDamage;

  @BeforeEach
  void create() throws IOException {
    Path home = Files.createDirectories(folder.resolve("home"));
    varve =
        Varve.open(
            EngineConfig.of(home, new MemoryCatalog())
                .withLockWait(Duration.ofMillis(1))
                .withSteps((operation, step) -> {
                  if (operation.equals("restore")) {
                    steps.add(step);
                    beforeStep.accept(step);
                  }
                }));
    libvirt = new SimulatedLibvirt.Daemon(folder.resolve("libvirt"), UUID::randomUUID);
    web = libvirt.define("web", null);
    for (String pool : List.of("main", "vault")) {
      varve.pools().create(PoolSpec.virtual(pool, folder.resolve(pool)));
    }
    for (String disk : List.of("a", "b")) {
      web.files.put("vd" + disk, varve.disks().create("main", disk, DiskSpec.of(1 << 19)).file());
    }
    work(1);
    varve.vms().add("web", web.address);
  }

  @AfterEach
  void close() {
    libvirt.close();
    varve.close();
  }

  private static DiskAddress at(String address) {
    return DiskAddress.parse("main/" + address);
  }

  private void work(int value) {
    try {
      web.write("vda", value, value);
      web.write("vdb", value, value);
      Files.writeString(web.variables, "variables " + value);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private boolean hasWork(String address, int value) {
    ByteBuffer cell = ByteBuffer.allocate(1);
    try (DiskSession session = varve.data().open(at(address), false)) {
      session.read((long) value * SimulatedDomain.CELL, cell);
    }
    return cell.get(0) == value;
  }

  private void rot(DiskAddress snapshot) throws IOException {
    Path file = varve.snapshots().show(snapshot).file();
    new Rot(file, Files.readString(file, StandardCharsets.ISO_8859_1).indexOf("\1".repeat(512)))
        .flip();
  }

  private List<String> snapshots(String disk) {
    return varve.snapshots().list(at(disk)).stream().map(SnapshotView::name).toList();
  }

  /// Replicates these disks of a new VM snapshot `sent`.
  private void send(String... disks) {
    varve.vms().snapshot("web", "sent", VmSnapshotSpec.FORCED);
    List<String> addresses = Stream.of(disks).map(disk -> "main/" + disk).toList();
    try (Copies.Connection vault = varve.copies().connect("vault", null)) {
      varve
          .copies()
          .begin(addresses, Copies.Snapshotting.NEVER)
          .send(
              vault,
              addresses,
              null,
              "vault",
              new Copies.Listener() {
                @Override
                public void sent(CopyOutcome outcome) {}

                @Override
                public void failed(String disk, VarveException why) {
                  throw why;
                }
              });
    }
  }

  private final class Vault implements Restores.Transport {
    @Override
    public ReplicaReader connect() {
      return Internals.of(varve).replicas().open("vault");
    }

    @Override
    public Closeable export(Path socket, ReplicaReader reader, List<Restores.Disk> disks) {
      throw new AssertionError("not a live restore");
    }

    @Override
    public void serving(Restores.Plan plan) {
      throw new AssertionError("not a live restore");
    }
  }

  private Restores.Spec spec(String as, boolean replace, String... exclude) {
    return Restores.Spec.of("vault", "web", "main")
        .name(as)
        .libvirt(libvirt.uri())
        .trusted(trusted)
        .exclude(List.of(exclude))
        .allowDamage(allowDamage)
        .target(replace ? Restores.Target.EXISTING_DISKS : Restores.Target.NEW_DISKS)
        .build();
  }

  private void replace() {
    Internals.of(varve).restores().restore(spec("web", true), new Vault(), false);
  }

  private void preview(Restores.Spec spec) {
    Internals.of(varve).restores().preview(spec, new Vault());
  }

  private void assertRefused(Restores.Spec spec, String reason) {
    assertThatThrownBy(() -> Internals.of(varve).restores().restore(spec, new Vault(), false))
        .hasMessageContaining(reason);
    assertThat(steps).isEmpty();
  }

  @Test
  void eachFormerStateIsKeptOnceWithItsFirmware() throws IOException {
    send("a", "b");
    GuestState sent = web.read();
    work(2);
    GuestState former = web.read();
    replace();
    assertThat(web.read()).isEqualTo(sent);
    replace();
    work(3);
    replace();
    assertThat(snapshots("a")).containsExactly("sent", "before-restore", "before-restore-2");
    varve.vms().revert("web", "before-restore", VmRevertSpec.DISCARD);
    assertThat(web.read()).isEqualTo(former);
    assertThat(folder.resolve("main/set-aside")).doesNotExist();
  }

  @Test
  void writesDuringTheRestoreAreKept() {
    send("a", "b");
    beforeStep =
        step -> {
          if (step.equals("installed")) {
            work(2);
          }
        };
    replace();
    assertThat(hasWork("a@before-restore", 2)).isTrue();
    assertThat(hasWork("a", 2)).isFalse();
  }

  @Test
  void anAbortReinstallsTheFirmware() {
    send("a", "b");
    work(2);
    beforeStep = step -> assertThat(step).isNotEqualTo("installed");
    assertThatThrownBy(this::replace).isInstanceOf(AssertionError.class);
    Internals.of(varve).restores().pending().forEach(Internals.of(varve).restores()::abort);
    assertThat(web.variables).hasContent("variables 2");
  }

  @Test
  void aLostDiskCostsNeitherTheOtherDiskNorTheFirmware() throws IOException {
    send("a", "b");
    GuestState sent = web.read();
    work(2);
    varve.vms().snapshot("web", "local", VmSnapshotSpec.PLAIN);
    Files.delete(varve.snapshots().show(at("a@local")).file());
    Path orphan = web.files.get("vda").getFileName();
    replace();
    assertThat(web.read()).isEqualTo(sent);
    assertThat(snapshots("a")).containsExactly("sent");
    assertThat(hasWork("b@before-restore", 2)).isTrue();
    assertThat(folder.resolve("main/set-aside").resolve(orphan)).exists();
    assertThat(folder.resolve("main/set-aside/web-" + web.variables.getFileName()))
        .hasContent("variables 2");
  }

  @Test
  void aMissingOrRottenBaseIsRepairedSoThatNewerWritesSurvive() throws IOException {
    send("a", "b");
    GuestState sent = web.read();
    work(2);
    Files.delete(varve.snapshots().show(at("a@sent")).file());
    rot(at("b@sent"));
    replace();
    assertThat(web.read()).isEqualTo(sent);
    assertThat(hasWork("a@before-restore", 2)).isTrue();
  }

  @Test
  void aVmThatIsInUseIsNotReplaced() throws IOException {
    send("a", "b");
    try (FileStorage _ =
        FileStorage.open(web.files.get("vdb"), FileAccess.READ_WRITE, LockMode.WRITER)) {
      assertRefused(spec("web", true), web.files.get("vdb").toString());
    }
    web.managedSave = new ManagedSave("start", "discard");
    assertRefused(spec("web", true), "managed save");
    web.managedSave = null;
    beforeStep =
        step -> {
          if (step.equals("fetched")) {
            web.managedSave = new ManagedSave("start", "discard");
          }
        };
    assertThatThrownBy(this::replace).hasMessageContaining("managed save");
    assertThat(steps).doesNotContain("firmware");
  }

  @Test
  void computeSnapshotsInTheActiveLayerAreNotDiscarded() throws IOException {
    send("a", "b");
    try (Qcow2Layer layer =
        Qcow2Layer.open(
            FileStorage.open(web.files.get("vdb"), FileAccess.READ_WRITE, LockMode.WRITER),
            Qcow2Options.readWrite())) {
      layer.snapshots().create("inside", Instant.EPOCH);
    }
    assertRefused(spec("web", true), "compute snapshot");
  }

  @Test
  void namesThatAreTakenAreRefused() {
    send("a", "b");
    assertRefused(spec("web", false), "VM 'web' already exists");
    String disk =
        Internals.of(varve)
            .restores()
            .preview(spec("copy", false), new Vault())
            .disks()
            .getLast()
            .name();
    varve.disks().create("main", disk, DiskSpec.of(1 << 19));
    assertRefused(spec("copy", false), disk + "' already exists");
  }

  @Test
  void aDiskThatWasNotReplicatedMustBeExcluded() {
    send("a");
    assertRefused(spec("web", true), "--exclude vdb");
    preview(spec("web", true, "vdb"));
  }

  @Test
  void aDiskOutsideThePoolsStaysOnlyWithItsOwnVm() throws IOException {
    Path outside = folder.resolve("outside.qcow2");
    varve.disks().exportImage(at("a"), outside, ExportSpec.of(LayerFormat.QCOW2));
    web.files.put("vdc", outside);
    send("a", "b");
    preview(spec("web", true));
    web.stored().delete();
    assertRefused(spec("web", true), "lacks these disks: vdc");
    libvirt.available = List.of("vdc");
    preview(spec("web", true));
    trusted = true;
    preview(spec("web", true));
    assertRefused(spec("copy", false), "lacks these disks: vdc");
  }

  @Test
  void missingFirmwareMustBeAccepted() throws IOException {
    Files.delete(web.variables);
    assertThatThrownBy(() -> send("a", "b")).hasMessageContaining("not the UEFI variables");
    libvirt.firmware = List.of(FirmwareStore.Kind.UEFI);
    assertRefused(spec("copy", false), "was saved without");
    allowDamage = true;
    preview(spec("copy", false));
  }

  @Test
  void aBaseThatCannotBeRepairedFailsTheRestore() throws IOException {
    send("a", "b");
    rot(at("b@sent"));
    rot(DiskAddress.parse("vault/b@sent"));
    assertThatThrownBy(this::replace).isInstanceOf(VarveException.class);
    assertThat(steps).doesNotContain("fetched");
  }

  @Test
  void theDomainGetsTheDisksThatThePoolHadDropped() throws IOException {
    send("a", "b");
    GuestState sent = web.read();
    Files.delete(varve.snapshots().show(at("a@sent")).file());
    Files.delete(web.files.get("vda"));
    varve.pools().rescan(folder.resolve("main"));
    replace();
    assertThat(web.read()).isEqualTo(sent);
  }

  @Test
  void aLostLayerThatAnUnlistedOverlayReadsIsNotDiscarded() throws IOException {
    send("a", "b");
    work(2);
    varve.vms().snapshot("web", "local", VmSnapshotSpec.PLAIN);
    Files.copy(web.files.get("vda"), folder.resolve("main/layers/unlisted.qcow2"));
    Files.delete(varve.snapshots().show(at("a@local")).file());
    assertThatThrownBy(this::replace).isInstanceOf(VarveException.class);
    assertThat(steps).contains("begin").doesNotContain("set-aside");
  }
}
