// SPDX-License-Identifier: Apache-2.0
package io.varve.server.migration;

import io.varve.api.ApiException;
import io.varve.api.migration.PeerMigrationOperations.GuestQuery;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.Guests;
import io.varve.engine.shared.Host;
import io.varve.engine.shared.Migration;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.GuestPhase;
import io.varve.image.storage.ImageUse;
import io.varve.ops.cluster.Member;
import io.varve.server.runtime.PeriodicTasks;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;

/// Ends the migrations that a crash has interrupted, and follows those that other programs make.
final class MigrationMonitor {
  private static final Duration PERIOD = Duration.ofSeconds(2);

  private final MigrationParts parts;
  private final MigrationSource source;
  private final MigrationDriver driver;

  /// The domains that no host was running after they had ended here.
  private final Set<String> stopped = new HashSet<>();

  MigrationMonitor(MigrationParts parts, MigrationSource source, MigrationDriver driver) {
    this.parts = parts;
    this.source = source;
    this.driver = driver;
  }

  /// Relays have a thread of their own, because a check may wait for an unreachable host.
  void start(PeriodicTasks.Group tasks) {
    tasks.startDelayed("relays", PERIOD, _ -> parts.disks().incoming().refresh());
    tasks.startDelayed("migrations", PERIOD, this::check);
  }

  private void check(PeriodicTasks.Round round) {
    parts.peers().cluster().recentView().requireQuorum();
    List<Migration> migrations = parts.migrations().list();
    for (Migration migration : migrations) {
      if (parts.peers().isSelf(migration.source())) {
        round.attempt(migration.subject(), () -> driver.settle(migration));
      }
    }
    Set<String> withFiles = new TreeSet<>();
    for (DiskOwner owner : parts.owners().list()) {
      if (owner.vm() != null && !owner.served() && parts.peers().isSelf(owner.host())) {
        withFiles.add(owner.vm());
      }
    }
    migrations.stream().map(Migration::vm).filter(Objects::nonNull).forEach(withFiles::remove);
    stopped.retainAll(withFiles);
    withFiles.forEach(vm -> round.attempt("VM '" + vm + "'", () -> follow(vm)));
  }

  /// QEMU opens files without asking Varve, so such a migration is noticed only afterwards.
  private void follow(String vm) {
    Guests.Registration registration = parts.guests().find(vm);
    String guest = registration == null ? null : registration.guest();
    if (registration == null
        || guest == null
        || registration.identity() == null
        || driver.isDirected(vm)) {
      return;
    }
    GuestPhase here = parts.guests().phase(guest);
    if (here != GuestPhase.OFF && here != GuestPhase.DEPARTED) {
      stopped.remove(vm);
      return;
    }
    if (stopped.contains(vm) && !isWritten(vm)) {
      return;
    }
    GuestQuery query = new GuestQuery(registration.identity(), null);
    for (Member member : parts.peers().cluster().recentView().hosts()) {
      Host host = Peers.host(member);
      if (member.alive() && !parts.peers().isSelf(host) && runsOn(host, query)) {
        source.complete(source.begin(vm, host, Migration.Mode.OBSERVED, null).migration());
        return;
      }
    }
    stopped.add(vm);
  }

  private boolean runsOn(Host host, GuestQuery query) {
    try {
      return source.phaseOn(host, query).isResident();
    } catch (ApiException _) {
      // It may have no libvirt. If it does run the guest, the image locks lead here again.
      return false;
    }
  }

  private boolean isWritten(String vm) {
    try {
      for (Path file :
          Internals.of(parts.varve()).diskHost().files(parts.guests().recordedDisks(vm))) {
        if (ImageUse.of(file).written()) {
          return true;
        }
      }
      return false;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
