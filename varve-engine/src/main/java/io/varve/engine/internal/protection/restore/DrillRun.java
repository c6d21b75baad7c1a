// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.CancelledException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.access.machine.HostMemory;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.vm.mirror.Placeholder;
import io.varve.engine.recovery.Drill;
import io.varve.engine.recovery.Verifications;
import java.io.Closeable;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// One drill. It restores VMs until the memory or the pool is full, boots those as a [DrillBatch],
/// deletes them, and continues with the next.
final class DrillRun {
  /// The rest is for QEMU itself, and for the host's own VMs.
  private static final double SHARE_OF_AVAILABLE_MEMORY = 0.75;

  private final Context context;
  private final TemporaryRestores restores;
  private final Drill drill;
  private final @Nullable String network;
  private final Consumer<Drill.Result> events;
  private final long memory;
  private final List<Drill.Result> results = new ArrayList<>();
  private final Map<DrillBatch.Guest, TemporaryRestores.Restored> waiting = new LinkedHashMap<>();
  private int batches;

  DrillRun(
      Context context,
      TemporaryRestores restores,
      Drill drill,
      @Nullable String network,
      Consumer<Drill.Result> events)
      throws IOException {
    this.context = context;
    this.restores = restores;
    this.drill = drill;
    this.network = network;
    this.events = events;
    this.memory =
        drill.memoryBytes() == null
            ? (long) (HostMemory.available() * SHARE_OF_AVAILABLE_MEMORY)
            : drill.memoryBytes();
  }

  Drill.Report run() throws IOException {
    Instant time = Instant.ofEpochMilli(context.now());
    long start = System.nanoTime();
    try (Closeable _ = this::deleteWaiting) {
      for (Drill.Vm vm : drill.vms()) {
        add(vm);
      }
      bootWaiting();
    }
    int passed = (int) results.stream().filter(each -> each.outcome().passed()).count();
    return new Drill.Report(
        new Drill.Summary(
            drill.source(), time, results.size(), passed, drill.sourceIntact(), false),
        Duration.ofNanos(System.nanoTime() - start),
        memory,
        network != null,
        results.stream().sorted(Comparator.comparing(Drill.Result::vm)).toList());
  }

  private void add(Drill.Vm vm) throws IOException {
    String name = vm.test().vm();
    long start = System.nanoTime();
    TemporaryRestores.Restored disks;
    try {
      disks = Problems.guard(() -> restores.restore(vm.source().select(), vm.source()::transport));
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      if (e.code() == ProblemCode.NO_SPACE && !waiting.isEmpty()) {
        bootWaiting();
        add(vm);
      } else {
        report(
            new Drill.Result(name, Drill.Outcome.NOT_RESTORED, null, null, e.reason(), e.cure()));
      }
      return;
    }
    Drill.Restored restored =
        new Drill.Restored(
            disks.plan().snapshot(),
            disks.plan().taken(),
            Duration.ofNanos(System.nanoTime() - start));
    try (Closeable _ =
        () -> {
          if (!waiting.containsValue(disks)) {
            disks.close();
          }
        }) {
      DrillBatch.Guest guest = guest(vm, disks, restored);
      if (guest != null) {
        if (waiting.keySet().stream().mapToLong(DrillBatch.Guest::memoryBytes).sum()
            > memory - guest.memoryBytes()) {
          bootWaiting();
        }
        waiting.put(guest, disks);
      }
    }
  }

  /// Returns null after it has reported why the VM is not booted.
  private DrillBatch.@Nullable Guest guest(
      Drill.Vm vm, TemporaryRestores.Restored disks, Drill.Restored restored) {
    String name = vm.test().vm();
    if (!vm.hasDomain()) {
      report(
          new Drill.Result(
              name, Drill.Outcome.DISKS_ONLY, restored, null, "it has no libvirt domain", ""));
      return null;
    }
    if (disks.plan().disks().stream().anyMatch(disk -> Placeholder.is(disk.device()))) {
      report(
          new Drill.Result(
              name, Drill.Outcome.DISKS_ONLY, restored, null, "it has no disk to boot", ""));
      return null;
    }
    try {
      return Problems.guard(() -> {
        Verifications.Spec test = disks.test(vm.test());
        BootableSnapshot snapshot = disks.snapshot();
        long bytes =
            VmConnector.factory("libvirt:" + VerificationsImpl.libvirt(test) + "#" + test.vm())
                .memoryBytes(Objects.requireNonNullElse(snapshot.state().bootDefinition(), ""));
        if (bytes > memory) {
          throw new RefusedException(
              ProblemCode.VM_REFUSED,
              "it needs %s of memory, and the drill may use %s"
                  .formatted(FreeSpaceGuard.formatBytes(bytes), FreeSpaceGuard.formatBytes(memory)),
              "Stop other VMs, or raise the limit with --memory.");
        }
        return new DrillBatch.Guest(name, restored, test, snapshot, bytes);
      });
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      report(
          new Drill.Result(name, Drill.Outcome.NOT_BOOTED, restored, null, e.reason(), e.cure()));
      return null;
    }
  }

  private void bootWaiting() throws IOException {
    if (!waiting.isEmpty()) {
      context.step("drill", "boot");
      new DrillBatch(context, ++batches, network, List.copyOf(waiting.keySet()))
          .boot()
          .forEach(this::report);
      context.step("drill", "delete");
      deleteWaiting();
    }
  }

  /// Continues after a failure, so that every lock is released.
  private void deleteWaiting() throws IOException {
    Iterator<TemporaryRestores.Restored> all = waiting.values().iterator();
    if (all.hasNext()) {
      try (Closeable _ = all.next()) {
        all.remove();
        deleteWaiting();
      }
    }
  }

  private void report(Drill.Result result) {
    results.add(result);
    events.accept(result);
  }
}
