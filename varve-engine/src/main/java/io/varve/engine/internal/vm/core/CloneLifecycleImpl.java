// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.CloneLifecycle;
import io.varve.engine.Pause;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.lifecycle.CloneRow;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.VmCloneOutcome;
import io.varve.engine.model.VmCloneSpec;
import io.varve.engine.model.VmResetSpec;
import io.varve.engine.view.CloneUpkeep;
import io.varve.engine.view.VmOrigin;
import io.varve.engine.view.VmResetOutcome;
import io.varve.engine.view.VmTemplates;
import io.varve.engine.vm.VmFactory;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.SortedMap;
import java.util.UUID;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// Implements [CloneLifecycle] and [CloneUpkeep].
public record CloneLifecycleImpl(VmsImpl vms) implements CloneLifecycle, CloneUpkeep {
  private static final Duration POLL = Duration.ofMillis(250);

  /// An agent may start before the network has.
  private static final Duration ADDRESS_PATIENCE = Duration.ofSeconds(20);

  /// A guest that has booted before gets its first lease with its original's machine ID, and
  /// another one once its seed has replaced that.
  private static final Duration SEED_SETTLING = Duration.ofSeconds(10);

  private CloneOrigins rows() {
    return new CloneOrigins(vms.context(), vms.connector().catalog());
  }

  private CloneSnapshots snapshots() {
    return new CloneSnapshots(vms.context(), vms.rollbacks());
  }

  @Override
  public List<VmCloneOutcome> create(
      String vm, @Nullable String snapshot, List<String> names, VmCloneSpec spec) {
    return vms.clones()
        .clone(
            vm,
            snapshot,
            names,
            spec.full(),
            VmTemplates.Setup.EXACT_COPY.withOptions(
                spec.expires(), spec.network(), VmTemplates.GuestCheck.NONE));
  }

  @Override
  public SortedMap<String, VmOrigin> origins() {
    return Problems.guard(() -> EngineCall.withCachedRows(() -> rows().all()));
  }

  @Override
  public void start(String vm) {
    new HypervisorsImpl(vms.context(), vms.connector(), vms.disks()).start(vm);
  }

  @Override
  public SequencedMap<String, VarveException> resume(List<String> clones) {
    return new CloneResume(vms).run(clones);
  }

  @Override
  public void requireResumable(String vm, String address, int count, @Nullable String network) {
    Problems.guard(() -> {
      ResumeChecks.requireForGuest(vm, address, count, network);
      return true;
    });
  }

  @Override
  public void isolate(String vm) {
    Problems.guard(() -> {
      new CloneIsolation(vms.context(), vms.connector()).afterCreation(vm);
      return true;
    });
  }

  @Override
  public List<String> awaitAddresses(String vm, Duration timeout) {
    return awaitAddresses(vm, timeout, false);
  }

  @Override
  public List<String> awaitAddresses(String vm, Duration timeout, boolean resumed) {
    return Problems.guard(() -> {
      VmFactory guest = VmConnector.factory(vms.connector().catalog().require(vm).guestAddress());
      long began = System.nanoTime();
      Duration firstAnswer = null;
      Duration settling =
          rows().rows(vm).values().stream().anyMatch(row -> "".equals(row.identity()))
              ? SEED_SETTLING
              : Duration.ZERO;
      List<String> seen = List.of();
      Duration seenAt = Duration.ZERO;
      while (true) {
        VmFactory.Presence now = guest.presence();
        Duration waited = Duration.ofNanos(System.nanoTime() - began);
        boolean late = waited.compareTo(timeout) >= 0;
        if (now.answers() && firstAnswer == null) {
          firstAnswer = waited;
        }
        if (!now.addresses().equals(seen)) {
          seen = now.addresses();
          seenAt = waited;
        }
        boolean patienceEnded =
            firstAnswer != null
                && !resumed
                && (late
                    || waited
                            .minus(firstAnswer.compareTo(seenAt) > 0 ? firstAnswer : seenAt)
                            .compareTo(ADDRESS_PATIENCE)
                        > 0);
        boolean done =
            seen.isEmpty()
                ? patienceEnded || (!now.connected() && (resumed || firstAnswer != null))
                : late || waited.minus(seenAt).compareTo(settling) >= 0;
        if (done) {
          return seen;
        }
        if (late) {
          throw new RefusedException(
              ProblemCode.VM_REFUSED,
              "VM '%s' has no lease, and no guest agent has reported an address in time"
                  .formatted(vm),
              "Look at its console, or wait longer. On a network without libvirt's DHCP, the guest"
                  + " needs qemu-guest-agent.");
        }
        vms.context().config().progress().progress("wait", 0, 0);
        Pause.REAL.pause(POLL);
      }
    });
  }

  @Override
  public VmResetOutcome reset(String vm, VmResetSpec spec) {
    VmResetOutcome outcome =
        reset(
            vm,
            spec,
            false,
            _ -> {
              throw new RefusedException(
                  ProblemCode.NOT_ALLOWED_HERE,
                  "another version of VM '%s' needs virt-sysprep".formatted(vm),
                  "Use the command line or the HTTP API.");
            });
    deleteUnusedSnapshots();
    return outcome;
  }

  @Override
  public VmResetOutcome reset(
      String vm,
      VmResetSpec spec,
      boolean dryRun,
      Function<String, VmTemplates.Preparation> preparations) {
    return Problems.guard(() -> VmReset.run(vms, vm, spec, dryRun, preparations));
  }

  @Override
  public void setExpiry(String vm, @Nullable Instant time) {
    Problems.guard(() -> {
      vms.connector().catalog().requireListed(vm);
      if (expiry(vm).isEmpty()) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "VM '%s' does not expire, and only a new clone can get an expiry".formatted(vm),
            "Give --expires when you clone a VM.");
      }
      VmClones.requireFuture(vms.context(), time);
      rows().update(vm, (_, row) -> row.withExpiry(time));
      return true;
    });
  }

  @Override
  public Optional<Instant> expiry(String vm) {
    return Problems.guard(() -> Optional.ofNullable(CloneOrigins.expiry(rows().rows(vm).values())));
  }

  @Override
  public void dedicate(String vm, String snapshot) {
    Problems.guard(() -> {
      snapshots().dedicate(vm, snapshot);
      return true;
    });
  }

  @Override
  public List<UUID> deleteUnusedSnapshots() {
    return Problems.guard(() -> snapshots().deleteUnused(vms.deletes()));
  }

  @Override
  public List<String> addedDisks(String vm) {
    return Problems.guard(() -> {
      List<ResolvedDisk> disks = vms.deletes().disksOf(vms.connector().catalog().require(vm), true);
      UUID id = vms.connector().catalog().id(vm).orElse(null);
      return disks.stream()
          .filter(disk -> vms.context().read(tx -> CloneRow.of(tx, disk.disk(), id)).isEmpty())
          .map(ResolvedDisk::address)
          .toList();
    });
  }
}
