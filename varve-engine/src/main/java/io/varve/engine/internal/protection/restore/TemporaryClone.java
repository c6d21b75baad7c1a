// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.FirmwareCoverage;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EmptyLayer;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.vm.BootTest;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.VmFactory;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Boots one snapshot on overlays that are not disks of the pool.
///
/// Its files are in the work folder of its lock, and are unlinked as soon as the VM has them open.
/// The driver ties the VM to this process, so a kill leaves neither a VM nor data behind.
record TemporaryClone(Context context, BootableSnapshot snapshot, Verifications.Spec spec) {
  /// @param batch null unless it is part of a drill, which adapts the VM to this host as a restore
  ///   does
  BootTest.Result boot(String libvirt, @Nullable Pattern pattern, BootTest.@Nullable Batch batch)
      throws IOException {
    String definition = snapshot.state().bootDefinition();
    String subject = spec.subject() + "@" + snapshot.name();
    if (definition == null || !definition.stripLeading().startsWith("<")) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          subject + " has no libvirt definition",
          "Boot a clone yourself: varve clone fast %s@%s test"
              .formatted(snapshot.disks().getFirst().disk().address(), snapshot.name()));
    }

    PoolDirectory poolDir = snapshot.poolDir();
    // The same for each test of a VM, so that the next one replaces whatever libvirt still has.
    UUID id = UUID.nameUUIDFromBytes(("verify " + poolDir.row().id() + spec.vm()).getBytes(UTF_8));
    VmFactory factory =
        VmConnector.factory(
            "libvirt:%s#varve-verify-%s".formatted(libvirt, id.toString().substring(0, 8)));
    List<String> lacking = lacking(factory.summarize(definition));
    if (!lacking.isEmpty()) {
      return new BootTest.Result(
          false,
          "the snapshot lacks these disks: %s; to test it without them, add %s"
              .formatted(String.join(", ", lacking), DiskCoverage.options(lacking)),
          List.of());
    }
    Optional<String> firmware = FirmwareCoverage.lacking(snapshot.state());
    if (firmware.isPresent()) {
      return new BootTest.Result(
          false,
          "the snapshot lacks the VM's %s; take a new one".formatted(firmware.get()),
          List.of());
    }
    try (PoolLocks.Held lock = context.locks().tryJob(poolDir, id)) {
      if (lock == null) {
        throw new BusyException(
            ProblemCode.BUSY,
            "another test of VM '" + spec.subject() + "' is running",
            "Wait for it, then retry.");
      }
      Fence fence = lock.fence();
      Map<String, Path> overlays = new LinkedHashMap<>();
      for (BootableSnapshot.Member member : snapshot.disks()) {
        if (!spec.exclude().contains(member.device())) {
          overlays.put(member.device(), overlay(fence, member, overlays.size()));
        }
      }
      if (overlays.isEmpty()) {
        throw DiskCoverage.allExcluded();
      }
      Path variables = fence.staged(Path.of("uefi-vars"));
      BackingOwners owners = BackingOwners.of(context, snapshot);
      Closeable unlink =
          () -> {
            owners.restore();
            for (Path file :
                Stream.concat(overlays.values().stream(), Stream.of(variables)).toList()) {
              // The fence would refuse, because the VM is writing to it.
              Files.deleteIfExists(file);
            }
          };
      NewVm vm =
          new NewVm(
              definition, overlays, snapshot.state().files(), false, false, null, spec.exclude());
      try (Closeable _ = owners::restore) {
        return factory.boot(
            batch == null ? vm : vm.adapted(Map.of()),
            new BootTest(
                id,
                pattern,
                spec.timeout(),
                variables,
                unlink,
                batch == null
                    ? () -> context.config().progress().progress("waiting for the guest", 0, 0)
                    : batch::requireWanted,
                batch));
      }
    }
  }

  private List<String> lacking(VmFactory.Summary definition) throws IOException {
    List<String> expected = new ArrayList<>(definition.disks());
    expected.addAll(snapshot.state().missingDisks());
    snapshot.state().record().disks().forEach(member -> expected.add(member.device()));
    return new DiskCoverage(
            snapshot.disks().stream().map(BootableSnapshot.Member::device).toList(), expected)
        .lacking(spec.exclude());
  }

  private Path overlay(Fence fence, BootableSnapshot.Member member, int index) throws IOException {
    PoolDirectory poolDir = member.disk().poolDir();
    LayerRow row = context.read(tx -> Layers.require(tx, member.snapshot().layer()));
    Path base = poolDir.file(row);
    Qcow2CreateOptions options;
    try (Qcow2Layer layer = LayerFiles.openWhole(base)) {
      options = Overlays.shape(poolDir, layer.info(), layer.size());
    }
    // Outside a few directories, AppArmor lets virt-aa-helper read only files with such a suffix.
    Path name = Path.of("disk" + index + PoolDirectory.SUFFIX);
    try (FileStorage file = fence.createStaged(name, LockMode.NONE)) {
      EmptyLayer.of(options.withBacking(Overlays.reference(base.toString()))).write(file, null);
      // QEMU runs as the user that has the disk's files.
      Path active = poolDir.file(Layers.active(context, member.disk().disk()));
      Ownership.of(active).giveOwnerTo(file.path());
    }
    return fence.useInPlace(name);
  }
}
