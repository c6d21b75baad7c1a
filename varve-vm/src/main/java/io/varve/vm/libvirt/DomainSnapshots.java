// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.InsideSnapshots;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Orders to libvirt for snapshots inside the images of a domain that runs.
///
/// libvirt takes them of all disks together, and with the guest's memory alone. To go back to one,
/// it ends the VM's process and starts another.
final class DomainSnapshots implements InsideSnapshots {
  /// Has the daemon carry out what may take as long as a guest's memory is large.
  interface Orders {
    <T> T answer(Daemon.Call<T> order) throws VmException;
  }

  /// The first version of libvirt that takes internal snapshots of a domain with UEFI firmware.
  private static final long SNAPSHOTS_WITH_UEFI = 10_009_000;

  private final Domain domain;
  private final Orders orders;
  private final SnapshotRecords records;

  DomainSnapshots(Domain domain, Orders orders) {
    this.domain = domain;
    this.orders = orders;
    this.records = new SnapshotRecords(domain);
  }

  @Override
  public SwitchOutcome take(List<VmDisk> disks, String name, boolean quiesce) throws VmException {
    throw new VmException(
        "libvirt takes internal snapshots of a running VM only with its memory",
        "Add --memory, or shut the VM down first.");
  }

  @Override
  public boolean needsMemory() {
    return true;
  }

  @Override
  public @Nullable String obstacle() throws VmException {
    return orders
        .answer(() -> obstacle(domain.now(), domain.connection().libraryVersion()))
        .orElse(null);
  }

  /// libvirt tests these after the memory, so its own error would first ask for that in vain.
  static Optional<String> obstacle(Definition live, long version) {
    boolean flash =
        Xml.descendants(live.root(), "os", "loader").stream()
            .anyMatch(loader -> loader.getAttribute("type").equals("pflash"));
    if (flash && version < SNAPSHOTS_WITH_UEFI) {
      return Optional.of("it has UEFI firmware (pflash), which needs libvirt 10.9 or later");
    }
    if (flash
        && Xml.descendants(live.root(), "os", "nvram").stream()
            .anyMatch(nvram -> !nvram.getAttribute("format").equals("qcow2"))) {
      return Optional.of("its UEFI variables are not in a qcow2 file");
    }
    return live.disks().stream()
        .filter(disk -> disk.writable() && disk.file().isPresent())
        .filter(disk -> disk.element().getAttribute("snapshot").equals("no"))
        .findFirst()
        .map(disk -> "its disk %s has snapshot='no'".formatted(disk.device()));
  }

  @Override
  public SwitchOutcome takeWithMemory(List<VmDisk> disks, String name) throws VmException {
    return orders.answer(() -> {
      long start = System.nanoTime();
      try {
        domain.calls().snapshot(SnapshotXml.inside(name), LibvirtDomain.SNAPSHOT_NO_METADATA);
      } catch (LibvirtException e) {
        VmException refusal = Refusal.of(domain, e);
        // For example, a device whose state cannot be saved.
        throw refusal instanceof NoAnswerException
                || refusal instanceof VmGoneException
                || !refusal.cure().isEmpty()
            ? refusal
            : new VmException(
                String.valueOf(refusal.getMessage()),
                "Remove the cause, or shut the VM down and omit --memory.",
                e);
      }
      return new SwitchOutcome(0, true, Duration.ofNanos(System.nanoTime() - start));
    });
  }

  @Override
  public long memoryBytes() throws VmException {
    return orders.answer(() -> domain.now().memoryBytes());
  }

  @Override
  public SwitchOutcome load(List<VmDisk> disks, String name) throws VmException {
    return orders.answer(() -> {
      int then =
          domain.state() == VmState.PAUSED
              ? LibvirtSnapshot.REVERT_PAUSED
              : LibvirtSnapshot.REVERT_RUNNING;
      long start = System.nanoTime();
      List<String> troubles = List.of();
      if (domain.calls().persistent()) {
        // libvirt renews only the ID of the process that it starts.
        new StoredDefinition(domain).renewGenerationId();
      }
      try {
        revert(disks, name, then);
      } catch (LibvirtException e) {
        records.forget();
        if (domain.state() != VmState.OFF) {
          throw e;
        }
        startAnew(name, then, e);
        troubles = List.of(noMemory(e));
      }
      Duration pause = Duration.ofNanos(System.nanoTime() - start);
      return new SwitchOutcome(0, troubles.isEmpty(), pause, troubles);
    });
  }

  /// QEMU cannot revert an image that has dirty bitmaps. They reach the files only when libvirt
  /// stops the VM, so the first attempt fails; the second one follows their removal.
  private void revert(List<VmDisk> disks, String name, int then)
      throws LibvirtException, VmException {
    try {
      records.with(name, VmState.RUNNING, snapshot -> snapshot.revert(then));
    } catch (LibvirtException e) {
      if (domain.state() != VmState.OFF || !removeBitmaps(disks)) {
        throw e;
      }
      records.with(name, VmState.RUNNING, snapshot -> snapshot.revert(then));
    }
  }

  /// Returns true if any image had a bitmap.
  private boolean removeBitmaps(List<VmDisk> disks) throws NoAnswerException {
    boolean removed = false;
    for (VmDisk disk : disks) {
      try (Qcow2Layer image =
          Qcow2Layer.open(
              FileStorage.open(disk.file(), FileAccess.READ_WRITE, LockMode.WRITER),
              Qcow2Options.readWrite())) {
        removed |= !image.bitmaps().list().isEmpty();
        image.bitmaps().removeAll();
      } catch (IOException e) {
        throw new NoAnswerException(
            "'%s' was stopped, and its dirty bitmaps cannot be removed: %s"
                .formatted(domain.name(), e.getMessage()),
            e);
      }
    }
    return removed;
  }

  /// libvirt has ended the VM, and QEMU did not take the memory.
  private void startAnew(String name, int then, LibvirtException why) throws NoAnswerException {
    try {
      records.with(name, VmState.OFF, snapshot -> snapshot.revert(then));
    } catch (LibvirtException e) {
      e.addSuppressed(why);
      throw new NoAnswerException(
          "'%s' was stopped and does not start: %s".formatted(domain.name(), why.getMessage()), e);
    }
  }

  private static String noMemory(LibvirtException e) {
    return "The memory of the snapshot does not fit this VM, so the guest was rebooted: "
        + e.getMessage()
        + ".";
  }

  @Override
  public boolean deletesFromAll() {
    return true;
  }

  @Override
  public void delete(VmDisk disk, String name, String id) throws VmException {
    orders.answer(() -> {
      try {
        records.with(name, VmState.RUNNING, snapshot -> snapshot.delete(0));
      } catch (LibvirtException e) {
        records.forget();
        throw e;
      }
      return true;
    });
  }

  /// Nobody but the VM's process could open the images, so that it ends.
  @Override
  public void letGo(List<VmDisk> disks) throws VmException {
    orders.answer(() -> {
      if (!domain.calls().persistent()) {
        throw new VmException(
            "libvirt has no stored definition of '" + domain.name() + "' to start it from",
            "Store one (virsh define), or stop the VM and start it yourself.");
      }
      StoredDefinition stored = new StoredDefinition(domain);
      Definition definition = stored.read();
      definition.lend(disks.stream().map(VmDisk::device).collect(Collectors.toSet()));
      definition.renewGenerationId();
      stored.write(definition);
      if (domain.state() != VmState.OFF) {
        domain.calls().destroy();
      }
      return true;
    });
  }

  @Override
  public void giveBack(List<NewLayer> disks) throws VmException {
    orders.answer(() -> {
      StoredDefinition stored = new StoredDefinition(domain);
      Definition definition = stored.read();
      if (!definition.lent().isEmpty()) {
        definition.lend(
            definition.lent().stream()
                .filter(device -> disks.stream().noneMatch(of -> of.disk().device().equals(device)))
                .collect(Collectors.toSet()));
        if (definition.lent().isEmpty() && domain.state() == VmState.OFF) {
          domain.calls().start();
        }
        stored.write(definition);
      }
      return true;
    });
  }

  @Override
  public boolean settle() throws VmException {
    return orders.answer(() -> {
      new Settling(domain).await();
      boolean loaded = records.loaded();
      if (!loaded) {
        records.forget();
      }
      return loaded;
    });
  }

  @Override
  public void forget() throws VmException {
    orders.answer(() -> {
      records.forget();
      return true;
    });
  }
}
