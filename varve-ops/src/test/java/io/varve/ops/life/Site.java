// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.recovery.RestoredVm;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.UpkeepReport;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.view.Internals;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// Two VM hosts and a backup host with one clock, and a spare host for trial restores.
final class Site implements AutoCloseable {
  static final String VAULT = "nas:vault";

  final SimulatedSsh ssh;
  final Host kvm1;
  final Host kvm2;
  final Host nas;
  private final Host spare;
  private final Map<List<Restores.Disk>, GuestState> trials = new HashMap<>();
  private final AtomicLong millis =
      new AtomicLong(Instant.parse("2027-01-15T08:00:00Z").toEpochMilli());

  Site(Path folder, long seed) throws IOException {
    InstantSource clock = () -> Instant.ofEpochMilli(millis.incrementAndGet());
    SplittableRandom random = new SplittableRandom(seed);
    this.ssh = new SimulatedSsh(folder.resolve("ssh"));
    this.kvm1 = new Host(folder.resolve("kvm1"), clock, ids(random.split()), ssh, "main", "fast");
    this.kvm2 = new Host(folder.resolve("kvm2"), clock, ids(random.split()), ssh, "main", "fast");
    this.nas = new Host(folder.resolve("nas"), clock, ids(random.split()), ssh, "vault");
    this.spare = new Host(folder.resolve("spare"), clock, ids(random.split()), ssh, "main");
  }

  private static Supplier<UUID> ids(SplittableRandom random) {
    return () -> {
      synchronized (random) {
        return new UUID(random.nextLong(), random.nextLong());
      }
    };
  }

  Host other(Host host) {
    return host == kvm1 ? kvm2 : kvm1;
  }

  void pass(Duration time) {
    millis.addAndGet(time.toMillis());
  }

  /// Runs it an hour later, so that an hourly schedule is due.
  UpkeepReport upkeep(Host host) {
    pass(Duration.ofHours(1));
    return host.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false));
  }

  /// `varve vm restore nas:vault/VM`
  ///
  /// @param vm a name, or `NAME#ID`
  Guest restore(Host host, String pool, String vm, @Nullable String as) throws IOException {
    return Guest.restored(host, pool, restore(host, pool, vm, as, false));
  }

  void failBack(Guest guest, String vm) throws IOException {
    guest.update(restore(guest.host, guest.pool, vm, null, true));
  }

  private static RestoredVm restore(
      Host host, String pool, String vm, @Nullable String as, boolean failback) {
    return host.call(
        RestoreOperations.RESTORE,
        RestoreVm.of(VAULT + "/" + vm)
            .pool(pool)
            .as(as)
            .libvirt(host.libvirt.uri())
            .failback(failback)
            .build());
  }

  /// Call it after a change of the backup host's stored snapshots.
  void forgetTrials() {
    trials.clear();
  }

  /// Restores a VM on the spare host, and deletes it again. If a dry run selects the snapshots of
  /// an earlier trial, that result counts.
  GuestState trial(String vm, @Nullable UUID id) throws IOException {
    Restores restores = Internals.of(spare.varve).restores();
    Restores.Spec spec =
        Restores.Spec.of(VAULT, vm, "main").libvirt(spare.libvirt.uri()).vmId(id).build();
    List<Restores.Disk> selected = restores.preview(spec, direct()).disks();
    if (trials.containsKey(selected)) {
      return trials.get(selected);
    }
    try {
      GuestState state =
          SimulatedLibvirt.at(restores.restore(spec, direct(), false).address()).read();
      trials.put(selected, state);
      spare.varve.vms().delete(vm, new VmDeleteSpec(Duration.ZERO, true));
      return state;
    } finally {
      restores.pending().forEach(restores::abort);
    }
  }

  /// True if an incomplete transfer has told the backup host a new name of the VM.
  boolean isRenamed(ProtectedVm vm) {
    try (ReplicaReader reader = replicas()) {
      return reader.list().disks().stream()
          .anyMatch(disk -> vm.id.equals(disk.vmId()) && !vm.name.equals(disk.vm()));
    }
  }

  ReplicaReader replicas() {
    return Internals.of(nas.varve).replicas().open("vault");
  }

  Restores.Transport direct() {
    return new Restores.Transport() {
      @Override
      public ReplicaReader connect() {
        return replicas();
      }

      @Override
      public Closeable export(Path socket, ReplicaReader reader, List<Restores.Disk> disks) {
        throw new AssertionError("not a live restore");
      }

      @Override
      public void serving(Restores.Plan plan) {
        throw new AssertionError("not a live restore");
      }
    };
  }

  @Override
  public void close() throws IOException {
    List.of(kvm1, kvm2, nas, spare).forEach(Host::close);
    ssh.close();
  }
}
