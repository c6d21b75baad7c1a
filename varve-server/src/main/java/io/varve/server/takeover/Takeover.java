// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.host.HostTakenOver;
import io.varve.engine.BusyException;
import io.varve.engine.NotFoundException;
import io.varve.engine.Pause;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.SharedPools.SharedPool;
import io.varve.engine.shared.Takeovers;
import io.varve.engine.view.Internals;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.Member;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/// Takes the disks of a fenced host. Running it again completes an interrupted or partial run.
final class Takeover {
  private static final Duration RETRY = Duration.ofMillis(200);

  private final OperationContext context;
  private final VmTakeover vms;
  private final Takeovers engine;
  private final Member host;
  private final long deadline;
  private final List<DiskOwner> seized = new ArrayList<>();

  /// Why disks stay with the host, by pool or disk.
  private final Map<String, VarveException> obstacles = new TreeMap<>();

  /// @param patience how long to wait for the host's locks
  Takeover(OperationContext context, VmTakeover vms, Member host, Duration patience) {
    this.context = context;
    this.vms = vms;
    this.engine = Internals.of(context.varve()).takeovers();
    this.host = host;
    this.deadline = System.nanoTime() + patience.toNanos();
  }

  /// @param pools from which the host has been fenced
  /// @param beforeRetry throws if it is no longer right to wait
  List<HostTakenOver.Disk> takeDisks(List<String> pools, Runnable beforeRetry) throws IOException {
    List<HostTakenOver.Disk> disks = new ArrayList<>();
    while (!seizeAll(pools) && System.nanoTime() - deadline < 0) {
      beforeRetry.run();
      context.progress("waiting for the locks of " + host.name(), 0, 0);
      Pause.REAL.pause(RETRY);
    }
    for (DiskOwner disk : seized) {
      context.progress("recovering " + disk.address(), 0, 0);
      try {
        engine.recover(disk.address());
      } catch (VarveException e) {
        context.warn(
            "%s is free, but not recovered: %s. %s"
                .formatted(disk.address(), e.reason(), e.cure()));
      }
      if (disk.served()) {
        export(disk.address().toString());
      }
      disks.add(new HostTakenOver.Disk(disk.address().toString(), disk.served()));
    }
    return disks;
  }

  private void export(String disk) throws IOException {
    Internals.of(context.varve()).diskHost().exports().attach(disk);
  }

  /// Returns false if something is worth another attempt.
  private boolean seizeAll(List<String> pools) {
    obstacles.clear();
    attempt(
        "its pools",
        () -> {
          List<SharedPool> shared = Internals.of(context.varve()).sharedPools().list();
          for (SharedPool pool : shared) {
            if (pools.contains(pool.name())) {
              attempt("pool " + pool.name(), () -> seizeAll(pool));
            }
          }
          pools.stream()
              .filter(name -> shared.stream().noneMatch(pool -> pool.name().equals(name)))
              .forEach(name -> obstacles.put("pool " + name, notShared(name)));
        });
    return obstacles.values().stream().noneMatch(BusyException.class::isInstance);
  }

  private static NotFoundException notShared(String pool) {
    return new NotFoundException(
        ProblemCode.POOL_NOT_FOUND,
        "this host has no shared pool '" + pool + "'",
        "Run the takeover on a host that has it.");
  }

  private void seizeAll(SharedPool pool) {
    context.concerns(pool.name());
    for (DiskOwner disk : engine.ownedBy(pool.id(), host.id())) {
      attempt(
          disk.address().toString(),
          () -> {
            if (engine.seize(disk, () -> vms.mark(disk))) {
              seized.add(disk);
            }
          });
    }
  }

  private void attempt(String what, Runnable action) {
    try {
      action.run();
    } catch (VarveException e) {
      obstacles.put(what, e);
    }
  }

  /// @throws ApiException if a disk stays with the host
  void requireAllDisks() {
    if (obstacles.isEmpty()) {
      return;
    }
    VarveException first = obstacles.values().iterator().next();
    String others =
        seized.isEmpty()
            ? ""
            : seized.stream()
                .map(disk -> disk.address().toString())
                .collect(Collectors.joining(", ", "; took over ", ""));
    throw new ApiException(
        Problem.of(
            409,
            "takeover-incomplete",
            "cannot take %s from %s: %s%s"
                .formatted(
                    String.join(", ", obstacles.keySet()), host.name(), first.reason(), others),
            (first.cure() + " Then run the takeover again.").strip()),
        first);
  }
}
