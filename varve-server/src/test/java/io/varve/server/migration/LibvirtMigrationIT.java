// SPDX-License-Identifier: Apache-2.0
package io.varve.server.migration;

import static io.varve.server.migration.MigrationBed.at;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.migration.BeginMaintenance;
import io.varve.api.migration.Maintenance;
import io.varve.api.migration.MigrateVm;
import io.varve.api.migration.MigratedVm;
import io.varve.api.migration.MigrationOperations;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.shared.Guests;
import io.varve.engine.shared.PortableVm;
import io.varve.engine.shared.Takeovers;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.GuestPhase;
import io.varve.server.cluster.ClusterBed;
import io.varve.server.cluster.ClusterBed.Node;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// Two domains move between two libvirt daemons: `files` opens its disk itself, and `served` gets
/// it from the server. `firmware` has UEFI variables and a TPM, and is paused.
///
/// The test writes through QEMU's monitor. With `varve.iterations` above 1 the domains run guests
/// that write instead, whose memory takes long to encrypt in a test's JVM.
@Tag("interop")
@Timeout(900)
@Tag("libvirt")
@Tag("cluster")
@Tag("essential")
class LibvirtMigrationIT {
  private static final List<String> GUESTS = List.of("files", "served");
  private static final byte[] MARK = "only in its memory".getBytes(UTF_8);

  private static final boolean BOOTED = Integer.getInteger("varve.iterations", 0) > 1;

  @TempDir Path root;
  private MigrationBed bed;
  private LibvirtDaemon first;
  private LibvirtDaemon second;
  private int snapshots;

  @Test
  void guestsMoveByVarveByVirshAndForMaintenance() throws IOException {
    try (LibvirtDaemon one = LibvirtDaemon.start();
        LibvirtDaemon two = LibvirtDaemon.start();
        MigrationBed hosts = new MigrationBed(root, pool(one), one.uri(), two.uri())) {
      first = one;
      second = two;
      bed = hosts;
      admitQemu();
      firmwareStateArrives();
      overVhost();
      boot();
      aFailureLeavesTheGuestWhereItWas();
      byVarve();
      byVirsh();
      forMaintenance();
      for (String vm : GUESTS) {
        String snapshot = requireProgress(bed.h2, vm);
        second.virsh("destroy", vm).ok();
        ClusterBed.await(
            "its disk is free",
            () -> !Internals.of(bed.h2.varve()).diskHost().attachments().isAttached(at(vm)));
        bed.h2.varve().vms().revert(vm, snapshot, VmRevertSpec.DISCARD);
        second.virsh("start", "--paused", vm).ok();
      }
    }
  }

  private static Path pool(LibvirtDaemon daemon) throws IOException {
    Path pool = Files.createDirectory(daemon.images().resolve("pool"));
    LibvirtDaemon.give(pool);
    return pool;
  }

  private Path createDisk(String name) throws IOException {
    Path file = bed.createDisk(name);
    LibvirtDaemon.give(file.getParent());
    LibvirtDaemon.give(file);
    return file;
  }

  private void admitQemu() throws IOException {
    for (Node host : List.of(bed.h1, bed.h2)) {
      Files.setPosixFilePermissions(host.sockets, PosixFilePermissions.fromString("rwx--x--x"));
      LibvirtDaemon.give(host.server().socket());
    }
  }

  private void boot() throws IOException {
    for (String vm : GUESTS) {
      if (BOOTED) {
        first.defineGuest(vm, "agent= nap=50000 ring=1024", createDisk(vm));
      } else {
        first.define(vm, createDisk(vm));
      }
      bed.h1.varve().vms().add(vm, "libvirt:" + first.uri() + "#" + vm);
    }
    aCachedFileIsRefused();
    bed.h1.server().exports().attach("p/served");
    Internals.of(bed.h1.varve())
        .diskHost()
        .define("served", at("served"), bed.h1.server().socket(), true);
    for (String vm : GUESTS) {
      first.virsh("start", vm).ok();
    }
    for (String vm : GUESTS) {
      if (BOOTED) {
        first.console(vm).awaitProgress();
      }
      // libvirt keeps the merged layer in the running domain's definition.
      String merged = requireProgress(bed.h1, vm);
      bed.h1.varve().snapshots().delete(at(vm + "@" + merged));
    }
    bed.h1.varve().jobs().runAll("p");
  }

  private void aCachedFileIsRefused() throws IOException {
    first.virsh("start", "--paused", "files").ok();
    assertThatThrownBy(() -> bed.h1.call(MigrationOperations.MIGRATE, new MigrateVm("files", "h2")))
        .hasMessageContaining("page cache for vda");
    requireOn(bed.h1, "files");
    first.virsh("destroy", "files").ok();
    String xml = first.virsh("dumpxml", "files").ok().out();
    String uncached = xml.replaceFirst("type='qcow2'", "$0 cache='none'");
    first.virsh("define", Files.writeString(root.resolve("files.xml"), uncached).toString()).ok();
  }

  /// Takes snapshots on a host until they show the guest writing, and returns the first.
  private String requireProgress(Node host, String vm) throws IOException {
    String name = snapshot(host, vm);
    long before = lastNumber(vm, name);
    if (!BOOTED) {
      String write =
          "qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \"write -P %d 0 4k\""
              .formatted(before + 1);
      (host == bed.h1 ? first : second).virsh("qemu-monitor-command", "--hmp", vm, write).ok();
    }
    for (int i = 0; lastNumber(vm, snapshot(host, vm)) <= before; i++) {
      assertThat(i).as("snapshots without a write").isLessThan(BOOTED ? 50 : 0);
    }
    return name;
  }

  private String snapshot(Node host, String vm) {
    return host.varve().vms().snapshot(vm, "s" + ++snapshots, VmSnapshotSpec.PLAIN).name();
  }

  private long lastNumber(String vm, String snapshot) throws IOException {
    if (!BOOTED) {
      ByteArrayOutputStream out = new ByteArrayOutputStream();
      bed.h3.varve().data().read(at(vm + "@" + snapshot), 0, 1, out);
      return out.toByteArray()[0];
    }
    Path file = bed.h3.varve().snapshots().show(at(vm + "@" + snapshot)).file();
    return GuestNumbers.requireWhole(root, file);
  }

  private void requireOn(Node host, String vm) throws IOException {
    LibvirtDaemon here = host == bed.h1 ? first : second;
    LibvirtDaemon other = host == bed.h1 ? second : first;
    assertThat(bed.owner(vm)).isEqualTo(host.name + " OPEN");
    assertThat(here.virsh("list", "--persistent", "--name").out().lines()).contains(vm);
    assertThat(other.virsh("list", "--all", "--name").out().lines()).doesNotContain(vm);
    assertThat(Internals.of((host == bed.h1 ? bed.h2 : bed.h1).varve()).migratingGuests().find(vm))
        .isNull();
  }

  private void aFailureLeavesTheGuestWhereItWas() throws IOException {
    assertThatThrownBy(() -> bed.h1.call(MigrationOperations.MIGRATE, new MigrateVm("files", "h3")))
        .hasMessageContaining("host 'h3' cannot take the VM");
    second.define("files");
    assertThatThrownBy(() -> bed.h1.call(MigrationOperations.MIGRATE, new MigrateVm("files", "h2")))
        .hasMessageContaining("already exists");
    second.virsh("undefine", "files").ok();
    requireOn(bed.h1, "files");
  }

  private void byVarve() throws IOException {
    Schedule schedule =
        new Schedule(
            bed.h1.varve().schedules().subject("served"),
            Keep.parse("7d"),
            Cadence.parse("1d"),
            90,
            false);
    bed.h1.varve().schedules().set(schedule);
    for (String vm : GUESTS) {
      MigratedVm moved = bed.h3.call(MigrationOperations.MIGRATE, new MigrateVm(vm, "h2"));
      System.out.println(moved);
      requireOn(bed.h2, vm);
      requireProgress(bed.h2, vm);
    }
    assertThat(bed.h2.varve().schedules().list())
        .anyMatch(view -> view.schedule().subject().equals(schedule.subject()));
  }

  private void overVhost() throws IOException {
    first.define("vhost", createDisk("vhost"));
    bed.h1.varve().vms().add("vhost", "libvirt:" + first.uri() + "#vhost");
    Path socket = bed.h1.server().exports().attach("p/vhost").vhostSocket();
    LibvirtDaemon.give(socket);
    Internals.of(bed.h1.varve()).diskHost().define("vhost", at("vhost"), socket, true);
    first.virsh("start", "vhost").ok();
    // Created in advance, because the test's servers do not run with QEMU's group.
    LibvirtDaemon.give(bed.h2.server().exports().attach("p/vhost").vhostSocket());

    bed.h1.call(MigrationOperations.MIGRATE, new MigrateVm("vhost", "h2"));

    requireOn(bed.h2, "vhost");
    assertThat(second.virsh("dumpxml", "--inactive", "vhost").ok().out())
        .contains(bed.h2.sockets + "/vhost/p/vhost.sock");
    snapshot(bed.h2, "vhost");
    second.virsh("destroy", "vhost").ok();
    aTakeoverUsesTheSocketOfItsHost();
  }

  private void aTakeoverUsesTheSocketOfItsHost() throws IOException {
    Takeovers takeovers = Internals.of(bed.h2.varve()).takeovers();
    PortableVm vm = takeovers.describe("vhost");
    String elsewhere = vm.definition().replace(bed.h2.sockets.toString(), "/run/elsewhere");

    takeovers.define(
        new PortableVm(
            vm.name(),
            vm.address(),
            elsewhere,
            vm.files(),
            vm.exports(),
            vm.disks(),
            false,
            false,
            null));

    second.virsh("start", "--paused", "vhost").ok();
    second.virsh("destroy", "vhost").ok();
  }

  /// The source's file is deleted, because both daemons would share it.
  private void firmwareStateArrives() throws IOException {
    Path template = Path.of("/usr/share/OVMF/OVMF_VARS.fd");
    Path variables = first.images().resolve("vars.fd");
    byte[] bytes = Files.readAllBytes(template);
    System.arraycopy(MARK, 0, bytes, bytes.length - MARK.length, MARK.length);
    LibvirtDaemon.give(Files.write(variables, bytes));
    // With an existing directory, libvirt does not manufacture the TPM, which needs a CA.
    UUID id = UUID.randomUUID();
    Path tpm = Files.createDirectories(tpmFolder(first, id));
    for (Path each = tpm; !each.endsWith("libvirt"); each = each.getParent()) {
      LibvirtDaemon.give(each);
    }
    String xml =
        """
        <domain type='qemu'>
          <name>firmware</name><uuid>%s</uuid><memory unit='MiB'>64</memory>
          <os>
            <type arch='x86_64' machine='pc'>hvm</type>
            <loader readonly='yes' type='pflash'>/usr/share/OVMF/OVMF_CODE.fd</loader>
            <nvram template='%s'>%s</nvram>
          </os>
          <features><acpi/></features>
          <devices>
            <disk type='file'>
              <driver name='qemu' type='qcow2' cache='none'/>
              <source file='%s'/><target dev='vda'/>
            </disk>
            <tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm>
          </devices>
        </domain>
        """
            .formatted(id, template, variables, createDisk("firmware"));
    first.virsh("define", Files.writeString(root.resolve("firmware.xml"), xml).toString()).ok();
    first.virsh("start", "--paused", "firmware").ok();
    bed.h1.varve().vms().add("firmware", "libvirt:" + first.uri() + "#firmware");
    Files.delete(variables);

    bed.h1.call(MigrationOperations.MIGRATE, new MigrateVm("firmware", "h2"));

    assertThat(second.virsh("domstate", "firmware").out()).startsWith("paused");
    assertThatThrownBy(
            () -> bed.h2.varve().snapshots().create(at("firmware"), "x", SnapshotKindChoice.AUTO))
        .hasMessageContaining("paused since it arrived");
    second.virsh("resume", "firmware").ok();
    requireOn(bed.h2, "firmware");
    second.virsh("destroy", "firmware").ok();
    assertThat(Files.readAllBytes(variables)).endsWith(MARK);
    assertThat(tpmFolder(second, id).resolve("tpm2-00.permall")).isNotEmptyFile();
  }

  private static Path tpmFolder(LibvirtDaemon daemon, UUID domain) {
    return daemon.images().resolveSibling("libvirt/qemu/swtpm/" + domain + "/tpm2");
  }

  private void byVirsh() throws IOException {
    bed.h1.server().exports().add("p");
    for (String vm : GUESTS) {
      List<String> command =
          new ArrayList<>(
              List.of(
                  "migrate --live --p2p --tunnelled --unsafe --persistent --undefinesource"
                      .split(" ")));
      // On one machine the two servers cannot have the same socket.
      command.addAll(List.of("--xml", relocated(vm, "--migratable")));
      command.addAll(List.of("--persistent-xml", relocated(vm, "--inactive")));
      command.addAll(List.of(vm, first.uri().replace("qemu:///system", "qemu+unix:///system")));
      // The migration cannot end while its target is stopped.
      first.hang(true);
      CompletableFuture<ToolRun> virsh = CompletableFuture.supplyAsync(() -> virsh(command));
      try {
        Guests guests = Internals.of(bed.h2.varve()).migratingGuests();
        ClusterBed.await(
            "the migration begins",
            () -> virsh.isDone() || guests.phase(guests.find(vm).guest()) == GuestPhase.MIGRATING);
        if (vm.equals("files")) {
          assertThatThrownBy(() -> snapshot(bed.h2, vm)).hasMessageContaining("is migrating");
        } else {
          bed.h2.varve().snapshots().create(at(vm), "during", SnapshotKindChoice.AUTO);
        }
      } finally {
        first.hang(false);
      }
      virsh.join().ok();
      bed.awaitOwner(vm, "h1 OPEN");
      requireOn(bed.h1, vm);
      requireProgress(bed.h1, vm);
    }
  }

  private ToolRun virsh(List<String> arguments) {
    try {
      return second.virsh(arguments.toArray(String[]::new));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private String relocated(String vm, String option) throws IOException {
    String xml = second.virsh("dumpxml", option, vm).ok().out();
    return Files.writeString(
            root.resolve(vm + option),
            xml.replace(bed.h2.sockets.toString(), bed.h1.sockets.toString()))
        .toString();
  }

  private void forMaintenance() throws IOException {
    Maintenance done =
        bed.h2.call(MigrationOperations.BEGIN_MAINTENANCE, new BeginMaintenance("h1", "h2"));
    System.out.println(done);
    assertThat(done.stopped()).isEmpty();
    assertThat(done.migrated()).extracting(MigratedVm::vm).isEqualTo(GUESTS);
    for (String vm : GUESTS) {
      requireOn(bed.h2, vm);
    }
  }
}
