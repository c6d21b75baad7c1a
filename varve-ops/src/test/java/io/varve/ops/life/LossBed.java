// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.varve.api.backup.BackupOperations;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.SendDisks;
import io.varve.api.protection.PolicySetting;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.SettingOrigin;
import io.varve.api.protection.ShowPolicy;
import io.varve.api.recovery.HostRestoreState;
import io.varve.api.recovery.HostRestoreVm;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreHostBuilder;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoredHost;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.UpkeepReport;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;

/// A host that can lose its system drive, its pool or its images. Its rule sends these VMs to a
/// repository and to a pool of replicas:
///
/// | VM | Disks |
/// |---|---|
/// | `template` | in the pool |
/// | `app` | a fast clone of `template`, and a second disk |
/// | `files` | two images, left in place |
final class LossBed implements AutoCloseable {
  static final String REPOSITORY = "repo::safe";
  static final String REPLICAS = "vault";
  static final List<String> VMS = List.of("app", "files", "template");

  final Path pool;
  final Path images;
  Host host;

  private final Path folder;
  private final SimulatedSsh ssh;
  private final AtomicLong millis =
      new AtomicLong(Instant.parse("2027-01-04T08:00:00Z").toEpochMilli());
  private int installations;

  LossBed(Path folder) throws IOException {
    this.folder = folder;
    this.pool = folder.resolve("main");
    this.images = Files.createDirectory(folder.resolve("images"));
    this.ssh = new SimulatedSsh(folder.resolve("ssh"));
    install();
    host.varve.pools().create(PoolSpec.virtual("main", pool));
    host.varve.pools().create(PoolSpec.virtual(REPLICAS, folder.resolve(REPLICAS)));

    Guest template = Guest.create(host, "main", "template", "template", List.of("template"));
    for (int cell = 0; cell < 8; cell++) {
      template.write("vda", cell, 100 + cell);
    }
    template.snapshot("golden");
    // The replica of a clone shares only what its pool has already.
    host.call(
        CopyOperations.SEND,
        new SendDisks("vm:template", REPLICAS, false, false, null, false, false));
    host.varve.clones().fast(DiskAddress.parse("main/template@golden"), "app");
    host.varve.disks().create("main", "app-data", DiskSpec.of(128 << 10));
    SimulatedDomain app = host.libvirt.define("app", null);
    app.files.put("vda", host.varve.disks().path(DiskAddress.parse("main/app")));
    app.files.put("vdb", host.varve.disks().path(DiskAddress.parse("main/app-data")));
    Files.writeString(app.variables, "variables of app");
    host.varve.vms().add("app", app.address);
    SimulatedDomain files = host.libvirt.define("files", null);
    for (String device : List.of("vda", "vdb")) {
      files.files.put(device, PolicyBed.createImage(images.resolve(device + ".qcow2")));
    }
    Files.writeString(files.variables, "variables of files");
    write(1);
    DriveBed.call(
        host,
        ProtectionOperations.PROTECT_HOST,
        Map.of(
            "libvirt",
            host.libvirt.uri(),
            "pool",
            "main",
            "keep",
            "7d",
            "to",
            List.of(REPOSITORY, REPLICAS)));
    night();
  }

  private void install() throws IOException {
    host = installed("kvm1");
  }

  private Host installed(String name) throws IOException {
    Host fresh =
        new Host(
            folder.resolve("system" + ++installations).resolve(name),
            () -> Instant.ofEpochMilli(millis.incrementAndGet()),
            UUID::randomUUID,
            ssh);
    DriveBed.call(
        fresh,
        BackupOperations.ADD_REPOSITORY,
        Map.of("repository", "safe", "location", folder + "/safe", "password", "secret"));
    return fresh;
  }

  /// A second host with the repository, and a pool `main` of its own.
  Host standby() throws IOException {
    Host standby = installed("kvm2");
    standby.varve.pools().create(PoolSpec.virtual("main", folder.resolve("standby")));
    return standby;
  }

  RestoredHost elsewhere(Host other, RestoreHost request) {
    return host.withHiddenPool(() -> other.call(RestoreOperations.RESTORE_HOST, request));
  }

  /// Loses the home and the domains, and adds the pools again. A `main` that is gone is created.
  void reinstall() throws IOException {
    host.close();
    delete(host.folder);
    install();
    host.varve.pools().rescan(folder.resolve(REPLICAS));
    if (Files.exists(pool)) {
      host.varve.pools().rescan(pool);
    } else {
      host.varve.pools().create(PoolSpec.virtual("main", pool));
    }
  }

  static void delete(Path tree) throws IOException {
    try (Stream<Path> files = Files.walk(tree)) {
      for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(file);
      }
    }
  }

  static void copy(Path tree, Path target) throws IOException {
    try (Stream<Path> files = Files.walk(tree)) {
      for (Path file : files.toList()) {
        Files.copy(file, target.resolve(tree.relativize(file)));
      }
    }
  }

  SimulatedDomain domain(String vm) {
    return host.libvirt.find(vm);
  }

  /// Changes each disk of `app` and `files`.
  void write(int value) throws IOException {
    for (String vm : List.of("app", "files")) {
      domain(vm).write("vda", 1, value);
      domain(vm).write("vdb", 2, value + vm.length());
    }
  }

  Map<String, GuestState> states() throws IOException {
    Map<String, GuestState> states = new TreeMap<>();
    for (String vm : VMS) {
      states.put(vm, domain(vm).read());
    }
    return states;
  }

  Instant now() {
    return Instant.ofEpochMilli(millis.incrementAndGet());
  }

  /// Returns a time after the night's backups.
  Instant night() {
    millis.addAndGet(Duration.ofDays(1).toMillis());
    UpkeepReport report = host.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false));
    assertThat(report.ok()).as("%s", report).isTrue();
    return Instant.ofEpochMilli(millis.addAndGet(60_000));
  }

  RestoreHostBuilder request(String source) {
    return RestoreHost.of(source, "main").libvirt(host.libvirt.uri());
  }

  RestoredHost attempt(RestoreHostBuilder request) {
    return host.call(RestoreOperations.RESTORE_HOST, request.build());
  }

  /// Checks that the dry run succeeds too, and plans the VMs that are then restored.
  ///
  /// @return their names
  List<String> restore(RestoreHostBuilder request) {
    RestoredHost plan = attempt(request.build().toBuilder().dryRun(true));
    assertThat(plan.ok()).as("%s", plan).isTrue();
    RestoredHost result = attempt(request);
    assertThat(result.ok()).as("%s", result).isTrue();
    List<String> restored = names(result, HostRestoreState.RESTORED);
    assertThat(names(plan, HostRestoreState.PLANNED)).isEqualTo(restored);
    return restored;
  }

  static List<String> names(RestoredHost result, HostRestoreState state) {
    return result.vms().stream()
        .filter(vm -> vm.state() == state)
        .map(HostRestoreVm::name)
        .sorted()
        .toList();
  }

  /// The next night sends new data to both destinations.
  void assertProtected() throws IOException {
    write(77);
    Instant after = night();
    assertThat(host.problems()).isEmpty();
    for (String source : List.of(REPOSITORY, REPLICAS)) {
      RestoredHost compared = attempt(request(source).before(after).dryRun(true));
      assertThat(names(compared, HostRestoreState.PRESENT)).as("%s", compared).isEqualTo(VMS);
    }
    for (String vm : VMS) {
      assertThat(host.call(ProtectionOperations.SHOW_POLICY, new ShowPolicy(vm)).settings())
          .filteredOn(each -> each.setting() == ProtectionSetting.KEEP)
          .extracting(PolicySetting::values, PolicySetting::origin)
          .containsExactly(tuple(List.of("7d"), SettingOrigin.RULE));
    }
  }

  @Override
  public void close() throws IOException {
    host.close();
    ssh.close();
  }
}
