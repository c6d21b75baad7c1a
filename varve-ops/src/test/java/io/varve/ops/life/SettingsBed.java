// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.backup.BackupOperations;
import io.varve.api.protection.PolicySetting;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoredHost;
import io.varve.api.recovery.RestoredVm;
import io.varve.api.vm.Vm;
import io.varve.api.vm.VmOperations;
import io.varve.engine.model.VmDeleteSpec;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;

/// A host with the pool `main`, whose VMs can be deleted and restored, and which can be lost. The
/// repositories outlive it.
final class SettingsBed implements AutoCloseable {
  static final String SAFE = "repo::safe";

  PolicyBed host;

  private final Path folder;
  private int hosts;

  SettingsBed(Path folder) throws IOException {
    this.folder = folder;
    this.host = newHost();
    addRepository("safe");
  }

  private PolicyBed newHost() throws IOException {
    PolicyBed next = new PolicyBed(Files.createDirectory(folder.resolve("kvm" + ++hosts)), false);
    next.ops.pool("main");
    return next;
  }

  void addRepository(String name) {
    host.call(
        BackupOperations.ADD_REPOSITORY,
        Map.of("repository", name, "location", folder + "/" + name, "password", "secret"));
  }

  PolicySetting setting(String vm, ProtectionSetting name) {
    return host.policy(vm).get(name);
  }

  /// Deletes a VM with its domain and its images.
  void delete(String vm) throws IOException {
    SimulatedDomain domain = host.libvirt.find(vm);
    host.ops.varve().vms().delete(vm, new VmDeleteSpec(Duration.ZERO, false));
    domain.stored().delete();
    deleteImages(domain);
  }

  private static void deleteImages(SimulatedDomain domain) throws IOException {
    for (Path image : domain.files.values()) {
      Files.deleteIfExists(image);
    }
  }

  RestoredVm restore(String vm, boolean toOriginal) {
    return host.call(
        RestoreOperations.RESTORE,
        Map.of(
            "source",
            SAFE + "/" + vm,
            "pool",
            "main",
            "libvirt",
            host.libvirt.uri(),
            "toOriginal",
            toOriginal,
            "trustDefinition",
            true));
  }

  /// The new host knows only the repository `safe`.
  void loseHost() throws IOException {
    for (Vm vm : host.call(VmOperations.LIST, Map.of()).vms()) {
      deleteImages(host.libvirt.find(vm.name()));
    }
    Path pool = host.ops.varve().pools().show("main").path();
    host.close();
    LossBed.delete(pool);
    host = newHost();
    addRepository("safe");
  }

  RestoredHost tryRestoreHost(boolean takeOver) {
    return host.call(
        RestoreOperations.RESTORE_HOST,
        Map.of(
            "source",
            SAFE,
            "pool",
            "main",
            "libvirt",
            host.libvirt.uri(),
            "toOriginal",
            true,
            "trustDefinition",
            true,
            "takeOver",
            takeOver));
  }

  void restoreHost() {
    RestoredHost result = tryRestoreHost(true);
    assertThat(result.ok()).as("%s", result).isTrue();
  }

  @Override
  public void close() {
    host.close();
  }
}
