// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;

import io.varve.api.Operation;
import io.varve.api.protection.HostProtection;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.recovery.RestoredVm;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/// A host whose images are beside its pool `main`, and whose pool `backup` is on another file
/// system.
final class SetUpBed implements AutoCloseable {
  final DriveBed drives;
  final Host host;
  final Path images;

  SetUpBed(Path folder, Path drive) throws IOException {
    assumeThat(Files.getAttribute(drive, "unix:dev"))
        .isNotEqualTo(Files.getAttribute(folder, "unix:dev"));
    drives = new DriveBed(folder);
    host = drives.host;
    images = Files.createDirectory(folder.resolve("images"));
    host.varve.pools().create(PoolSpec.virtual("backup", drive.resolve("backup")));
  }

  SimulatedDomain define(String name, String... devices) throws IOException {
    return define(name, 128 << 10, devices);
  }

  SimulatedDomain define(String name, long size, String... devices) throws IOException {
    SimulatedDomain domain = host.libvirt.define(name, null);
    for (String device : devices) {
      Path file = Files.createTempFile(images, name, ".img");
      try (FileStorage storage = FileStorage.open(file, FileAccess.READ_WRITE, LockMode.NONE)) {
        Qcow2Create.create(storage, Qcow2CreateOptions.ofSize(size));
      }
      domain.files.put(device, file);
    }
    Files.writeString(domain.variables, "variables of " + name);
    return domain;
  }

  String address(String domain) {
    return host.libvirt.uri() + "#" + domain;
  }

  <Q extends Record, R> R call(Operation<Q, R> operation, Map<String, ?> fields) {
    return DriveBed.call(host, operation, fields);
  }

  /// `varve vm protect --all`
  HostProtection rule(Map<String, ?> settings) {
    Map<String, Object> fields = new HashMap<>(settings);
    fields.put("libvirt", host.libvirt.uri());
    return call(ProtectionOperations.PROTECT_HOST, fields);
  }

  void nextDay() {
    drives.pass(Duration.ofDays(1));
    drives.upkeep();
    assertThat(host.problems()).isEmpty();
  }

  List<String> snapshots(String disk) {
    return host.varve.snapshots().list(DiskAddress.parseDisk(disk)).stream()
        .map(SnapshotView::name)
        .toList();
  }

  /// Restores a copy of a VM, and returns the cells of its disks.
  Map<String, List<Integer>> restore(String source, String snapshot) throws IOException {
    RestoredVm restored =
        host.call(
            RestoreOperations.RESTORE,
            RestoreVm.of(source)
                .snapshot(snapshot)
                .pool("main")
                .as("trial")
                .libvirt(host.libvirt.uri())
                .build());
    GuestState state = SimulatedLibvirt.at(Objects.requireNonNull(restored.address())).read();
    host.varve.vms().delete("trial", new VmDeleteSpec(Duration.ZERO, true));
    return state.disks();
  }

  @Override
  public void close() throws IOException {
    drives.close();
  }
}
