// SPDX-License-Identifier: Apache-2.0
package io.varve.server.migration;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.migration.MigratedVm;
import io.varve.engine.DiskAddress;
import io.varve.engine.Pause;
import io.varve.engine.VarveException;
import io.varve.engine.shared.Guests;
import io.varve.engine.shared.Host;
import io.varve.engine.shared.Migration;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.GuestMigration;
import io.varve.engine.vm.GuestPhase;
import io.varve.image.storage.ImageUse;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/// Directs whole migrations from this host. Thread-safe.
final class MigrationDriver {
  private static final Duration POLL = Duration.ofMillis(200);

  /// How often a guest is asked while a failed or cancelled transfer ends.
  private static final int MAX_POLLS = 50;

  private final MigrationParts parts;
  private final MigrationSource source;

  /// The VMs that a thread is directing, and whether it should give up.
  private final Map<String, AtomicBoolean> directed = new ConcurrentHashMap<>();

  MigrationDriver(MigrationParts parts, MigrationSource source) {
    this.parts = parts;
    this.source = source;
  }

  /// Migrates a libvirt domain. If it fails, the migration has been aborted, or the error names the
  /// commands that end it.
  MigratedVm migrate(String vm, Host target, OperationContext context) throws IOException {
    String guest = requireDomain(vm, target);
    AtomicBoolean cancelled = new AtomicBoolean();
    if (directed.putIfAbsent(vm, cancelled) != null) {
      throw Peers.refusal(
          "busy",
          "VM '" + vm + "' is already migrating",
          "Wait for it, or run: varve vm migrate " + vm + " --abort");
    }
    try {
      long start = System.nanoTime();
      MigrationSource.Begun begun = source.begin(vm, target, Migration.Mode.MANAGED, null);
      Migration migration = begun.migration();
      MigratedVm done = transferAndFinish(begun, guest, cancelled, context);
      return MigrationResults.migrated(
          migration, System.nanoTime() - start, done.pauseMicros() * 1000);
    } finally {
      directed.remove(vm);
    }
  }

  private String requireDomain(String vm, Host target) {
    Guests.Registration registration = parts.guests().find(vm);
    String guest = registration == null ? null : registration.guest();
    if (guest == null || !VmAddresses.isLibvirt(guest)) {
      throw Peers.refusal(
          "vm-refused",
          "VM '" + vm + "' is not a libvirt domain, so Varve cannot start it on another host",
          "Migrate it with the program that started it, after: varve vm migrate %s %s --prepare"
              .formatted(vm, target.name()));
    }
    GuestPhase phase = parts.guests().phase(guest);
    if (!phase.isResident() && source.ofVm(vm).isEmpty()) {
      throw Peers.refusal(
          "vm-refused",
          "VM '%s' is %s"
              .formatted(vm, phase == GuestPhase.MIGRATING ? "already migrating" : "not running"),
          phase == GuestPhase.MIGRATING
              ? "Wait for it."
              : "Start it with virsh on host '" + parts.owners().self().name() + "' first.");
    }
    return guest;
  }

  private MigratedVm transferAndFinish(
      MigrationSource.Begun begun, String guest, AtomicBoolean cancelled, OperationContext context)
      throws IOException {
    Migration migration = begun.migration();
    try {
      transfer(begun, guest, cancelled, context);
    } catch (IOException | RuntimeException e) {
      Outcome outcome = awaitOutcome(migration.id(), e);
      if (outcome == Outcome.ABORT) {
        source.abort(migration, false, context::warn);
        throw e;
      }
      if (outcome == Outcome.WAIT) {
        throw unfinished(migration, "was interrupted", migration.howToEnd(), e);
      }
      context.warn("the guest has arrived despite an error: " + Problems.of(e).detail());
    }
    try {
      return source.complete(migration);
    } catch (ApiException e) {
      throw unfinished(
          migration,
          "has moved its guest, but not its disks",
          "Complete the migration: varve vm migrate " + migration.vm() + " --finish",
          e);
    }
  }

  private static ApiException unfinished(
      Migration migration, String state, String cure, Exception cause) {
    return new ApiException(
        Problem.of(
            409,
            "migration-unfinished",
            "the migration of %s %s: %s"
                .formatted(migration.subject(), state, Problems.of(cause).detail()),
            cure),
        cause);
  }

  private Outcome awaitOutcome(UUID id, Exception failure) {
    try {
      for (int i = 0; i < MAX_POLLS; i++) {
        Migration migration = parts.disks().outgoing().current(id);
        Outcome outcome = outcome(migration);
        if (outcome != Outcome.WAIT) {
          return outcome;
        }
        Pause.REAL.pause(POLL);
      }
    } catch (VarveException e) {
      failure.addSuppressed(e);
    }
    return Outcome.WAIT;
  }

  private Outcome outcome(Migration migration) {
    // In this order: a guest that leaves in between is found on the target.
    GuestPhase here = source.phaseHere(migration);
    return Outcome.of(migration, here, source.phaseThere(migration));
  }

  private void transfer(
      MigrationSource.Begun begun, String guest, AtomicBoolean cancelled, OperationContext context)
      throws IOException {
    Map<Path, Path> files = new HashMap<>();
    begun
        .target()
        .files()
        .forEach((disk, there) ->
            files.put(
                Objects.requireNonNull(begun.files().get(DiskAddress.parse(disk))),
                Path.of(there)));
    Path daemon = LocalLibvirt.ofGuest(guest).socket(parts.environment());
    try (LibvirtTunnel tunnel =
        LibvirtTunnel.open(
            parts.socketFolder(), daemon, begun.migration(), parts.peers(), parts.log())) {
      GuestMigration.Transfer transfer =
          new GuestMigration.Transfer(
              tunnel.socket(),
              begun.target().hypervisor(),
              files,
              Map.of(parts.socket(), Path.of(begun.target().socket())));
      CompletableFuture<Boolean> sent =
          CompletableFuture.supplyAsync(
              () ->
                  parts
                      .guests()
                      .call(
                          guest,
                          false,
                          vm -> {
                            vm.migration().send(transfer);
                            return true;
                          }),
              task -> Thread.ofPlatform().daemon().name("migration").start(task));
      await(sent, guest, cancelled, context);
    }
  }

  private void await(
      CompletableFuture<Boolean> sent,
      String guest,
      AtomicBoolean cancelled,
      OperationContext context) {
    CompletableFuture<Boolean> ended = sent.handle((_, _) -> true);
    while (!ended.copy().completeOnTimeout(false, POLL.toMillis(), TimeUnit.MILLISECONDS).join()) {
      try {
        GuestMigration.Progress progress =
            parts
                .guests()
                .call(
                    guest,
                    new GuestMigration.Progress(0, 0),
                    vm -> {
                      if (cancelled.get()) {
                        vm.migration().cancel();
                      }
                      return vm.migration().progress();
                    });
        context.progress("migrate", progress.done(), progress.done() + progress.remaining());
      } catch (CancellationException _) {
        cancelled.set(true);
      } catch (VarveException _) {
        // libvirt has no job before and after the transfer, whose own result counts.
      }
    }
    try {
      if (!sent.join()) {
        throw Peers.refusal("vm-refused", "the domain no longer exists", "");
      }
    } catch (CompletionException e) {
      if (cancelled.get()) {
        throw new CancellationException();
      }
      throw e.getCause() instanceof VarveException refusal ? refusal : e;
    }
  }

  /// Aborts a migration for a user, unless its guest is on the target.
  void abort(Migration migration, boolean force, OperationContext context) throws IOException {
    String vm = Objects.requireNonNull(migration.vm());
    for (int i = 0; i < MAX_POLLS && stopTransfer(migration, force); i++) {
      Pause.REAL.pause(POLL);
    }
    Migration now = source.ofVm(vm).orElse(null);
    if (now == null) {
      if (source.registration(migration) == null) {
        throw Peers.refusal("conflict", "VM '" + vm + "' has already been migrated", "");
      }
      return;
    }
    if (!force) {
      requireHere(now);
    }
    source.abort(now, force, context::warn);
    if (now.arrived()) {
      context.warn(
          "stop the guest of VM '%s' on both hosts; its disks stay on '%s'"
              .formatted(vm, now.source().name()));
    }
  }

  /// Returns true while a transfer is still running.
  private boolean stopTransfer(Migration migration, boolean force) {
    AtomicBoolean cancelled = directed.get(Objects.requireNonNull(migration.vm()));
    if (cancelled != null) {
      cancelled.set(true);
      return true;
    }
    String guest = source.guest(migration);
    return guest != null
        && !force
        && !migration.arrived()
        && parts
            .guests()
            .call(
                guest,
                false,
                vm -> {
                  boolean running = vm.migration().phase() == GuestPhase.MIGRATING;
                  if (running) {
                    vm.migration().cancel();
                  }
                  return running;
                });
  }

  private void requireHere(Migration migration) throws IOException {
    GuestPhase here = migration.arrived() ? GuestPhase.DEPARTED : source.phaseHere(migration);
    if (here == null || here == GuestPhase.RUNNING) {
      return;
    }
    GuestPhase there = source.phaseThere(migration);
    boolean left =
        here == GuestPhase.MIGRATING
            || here == GuestPhase.DEPARTED
            || (there != null && there.isResident())
            || (here == GuestPhase.OFF && isWritten(migration));
    if (left) {
      throw Peers.refusal(
          "vm-refused",
          "the guest of %s has left host '%s'"
              .formatted(migration.subject(), migration.source().name()),
          "If it was lost on the way, add --force. Otherwise: varve vm migrate %s --finish"
              .formatted(migration.vm()));
    }
  }

  private boolean isWritten(Migration migration) throws IOException {
    List<DiskAddress> files =
        migration.disks().stream()
            .filter(disk -> !disk.served())
            .map(Migration.Disk::address)
            .toList();
    for (Path file : Internals.of(parts.varve()).diskHost().files(files)) {
      if (ImageUse.of(file).written()) {
        return true;
      }
    }
    return false;
  }

  boolean isDirected(String vm) {
    return directed.containsKey(vm);
  }

  /// Ends a migration from this host that nobody directs, if its guest has come to rest.
  void settle(Migration listed) throws IOException {
    String vm = listed.vm();
    if (listed.mode() == Migration.Mode.PREPARED || (vm != null && isDirected(vm))) {
      return;
    }
    Migration migration = parts.disks().outgoing().current(listed.id());
    switch (outcome(migration)) {
      case FINISH -> source.complete(migration);
      case ABORT -> source.abort(migration, false, parts.log()::warning);
      case WAIT -> {}
    }
  }
}
