// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Operation;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.ListBackups;
import io.varve.api.pool.PoolOperations;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.recovery.RestoredVm;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.view.Internals;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;

/// A host that can be lost and whose clock can be wrong, two removable drives with repositories,
/// and a fixed drive with a pool. A spare host finds out what they contain by restoring it.
final class RetentionSite implements AutoCloseable {
  static final String POOL = "vault";
  static final List<String> DRIVES = List.of("repo::a", "repo::b");
  private static final int BASE = 250;

  Host host;

  /// The error of the host's clock.
  volatile Duration skew = Duration.ZERO;

  private final Path folder;
  private final SimulatedSsh ssh;
  private final Host spare;
  private final Set<String> connected = new TreeSet<>(DRIVES);

  /// The destinations that the host knows.
  private final Set<String> added = new TreeSet<>();

  /// The serial that each backup or replicated snapshot has restored.
  private final Map<String, Integer> trials = new HashMap<>();

  private final AtomicLong millis =
      new AtomicLong(
          LocalDate.of(2027, 1, 5)
              .atTime(8, 0)
              .atZone(ZoneId.systemDefault())
              .toInstant()
              .toEpochMilli());
  private int hosts;

  RetentionSite(Path folder) throws IOException {
    this.folder = folder;
    ssh = new SimulatedSsh(folder.resolve("ssh"));
    spare = new Host(folder.resolve("spare"), this::now, UUID::randomUUID, ssh, "main");
    host = newHost();
    host.varve.pools().create(PoolSpec.virtual(POOL, folder.resolve(POOL)));
    added.add(POOL);
    addDrives();
    DRIVES.forEach(drive -> add(spare, drive));
  }

  private Host newHost() throws IOException {
    Path name = folder.resolve("kvm" + ++hosts);
    return new Host(name, () -> now().plus(skew), UUID::randomUUID, ssh, "main");
  }

  /// The true time.
  Instant now() {
    return Instant.ofEpochMilli(millis.incrementAndGet());
  }

  LocalDate today() {
    return LocalDate.ofInstant(now(), ZoneId.systemDefault());
  }

  void pass(Duration time) {
    millis.addAndGet(time.toMillis());
  }

  /// Sets the time to 08:00 of the next day.
  void nextDay() {
    millis.set(
        today().plusDays(1).atTime(8, 0).atZone(ZoneId.systemDefault()).toInstant().toEpochMilli());
  }

  <Q extends Record, R> R call(Operation<Q, R> operation, Map<String, ?> fields) {
    return DriveBed.call(host, operation, fields);
  }

  static String repository(String drive) {
    return drive.substring("repo::".length());
  }

  private Path location(String drive) {
    return folder.resolve(repository(drive));
  }

  private void add(Host on, String drive) {
    DriveBed.call(
        on,
        BackupOperations.ADD_REPOSITORY,
        Map.of(
            "repository", repository(drive),
            "location", location(drive).toString(),
            "password", "secret"));
  }

  /// Adds the connected drives that the host does not know, and returns true if there was one.
  boolean addDrives() {
    List<String> unknown = connected.stream().filter(each -> !added.contains(each)).toList();
    unknown.forEach(drive -> add(host, drive));
    return added.addAll(unknown);
  }

  List<String> known() {
    return List.copyOf(added);
  }

  List<String> connectedDrives() {
    return List.copyOf(connected);
  }

  /// The connected drives and the pool.
  List<String> reachable() {
    List<String> all = new ArrayList<>(connected);
    all.add(POOL);
    return all;
  }

  /// Connects these drives, and disconnects the others.
  void connect(List<String> drives) throws IOException {
    for (String drive : DRIVES) {
      Path shelf = folder.resolve("shelf-" + repository(drive));
      if (drives.contains(drive) && connected.add(drive)) {
        Files.move(shelf, location(drive));
      } else if (!drives.contains(drive) && connected.remove(drive)) {
        Files.move(location(drive), shelf);
      }
    }
  }

  /// Replaces the host with an empty one that has the connected drives and the pool.
  void loseHost() throws IOException {
    host.close();
    LossBed.delete(host.folder.resolve("main"));
    host = newHost();
    added.clear();
    call(PoolOperations.RESCAN_FOLDER, Map.of("folder", folder.resolve(POOL).toString()));
    added.add(POOL);
    addDrives();
  }

  void write(String vm, int serial) throws IOException {
    SimulatedDomain domain = host.libvirt.find(vm);
    domain.write("vda", 0, 1 + serial % BASE);
    domain.write("vda", 1, 1 + serial / BASE);
  }

  static int serial(SimulatedDomain domain) throws IOException {
    List<Integer> cells = domain.read().disks().get("vda");
    assertThat(cells).as("the cells of %s", domain.name).doesNotContain(-1);
    return cells.get(0) - 1 + (cells.get(1) - 1) * BASE;
  }

  /// The serials of the states that a destination restores for a VM, once for each copy.
  List<Integer> restorable(String to, String vm) throws IOException {
    List<Integer> serials = new ArrayList<>();
    for (Map.Entry<String, String> each : copies(to, vm).entrySet()) {
      if (!trials.containsKey(each.getKey())) {
        trials.put(each.getKey(), trial(to, vm, each.getValue()));
      }
      serials.add(trials.get(each.getKey()));
    }
    return serials;
  }

  /// Makes [#restorable] restore every copy again.
  void forgetTrials() {
    trials.clear();
  }

  /// The selector of each copy, by its id.
  private Map<String, String> copies(String to, String vm) {
    Map<String, String> copies = new LinkedHashMap<>();
    if (DRIVES.contains(to)) {
      spare
          .call(BackupOperations.LIST, new ListBackups(repository(to), null, null))
          .backups()
          .stream()
          .filter(each -> each.name().equals(vm))
          .forEach(each -> copies.put(each.id(), each.id()));
    } else {
      try (ReplicaReader reader = Internals.of(host.varve).replicas().open(POOL)) {
        reader.list().disksOf(vm).stream()
            .flatMap(disk -> disk.snapshots().stream())
            .forEach(each -> copies.put(each.id().toString(), each.name()));
      }
    }
    return copies;
  }

  private int trial(String to, String vm, String selector) throws IOException {
    String source = DRIVES.contains(to) ? to : host.name + ":" + POOL;
    RestoredVm restored =
        spare.call(
            RestoreOperations.RESTORE,
            RestoreVm.of(source + "/" + vm)
                .snapshot(selector)
                .pool("main")
                .as("trial")
                .libvirt(spare.libvirt.uri())
                .build());
    int serial = serial(SimulatedLibvirt.at(restored.address()));
    spare.varve.vms().delete("trial", new VmDeleteSpec(Duration.ZERO, true));
    return serial;
  }

  @Override
  public void close() throws IOException {
    host.close();
    spare.close();
    ssh.close();
  }
}
