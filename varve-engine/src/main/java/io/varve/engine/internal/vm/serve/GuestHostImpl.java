// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.serve;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.GuestMarker;
import io.varve.engine.internal.access.machine.ServedGuests;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.space.SnapshotViews;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.core.VmsImpl;
import io.varve.engine.serve.GuestHost;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmRollbacks;
import io.varve.engine.vm.VmState;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Controls guests while the server reverts their disks.
public record GuestHostImpl(
    Context context,
    Resolver resolver,
    OperationRunner operations,
    SnapshotViews snapshotViews,
    ServedGuests guests,
    VmsImpl vms)
    implements GuestHost {

  /// Connects for each request, because a monitor accepts only one client and a revert may need it
  /// in between.
  private record Reached(String address) implements Guest {
    private interface Question<T> {
      T of(RunningVm vm) throws VmException;
    }

    private interface Command {
      void to(RunningVm vm) throws VmException;
    }

    private <T> T ask(Question<T> question) {
      return Problems.guard(() -> {
        try (VmSession session = VmConnector.hypervisor(address, address)) {
          return question.of(session.vm());
        }
      });
    }

    private void send(Command command) {
      ask(vm -> {
        command.to(vm);
        return true;
      });
    }

    @Override
    public boolean runs() {
      return ask(RunningVm::state) == VmState.RUNNING;
    }

    @Override
    public boolean isGone() {
      try (VmSession session = VmConnector.hypervisor(address, address)) {
        return session.vm().state() == VmState.OFF;
      } catch (VmException e) {
        return e instanceof VmGoneException;
      }
    }

    @Override
    public void pause() {
      send(RunningVm::pause);
    }

    @Override
    public void reset() {
      send(RunningVm::reset);
    }

    @Override
    public void resume() {
      send(RunningVm::resume);
    }
  }

  @Override
  public Guest find(String vm, List<String> disks, Path socket) {
    return Problems.guard(() -> new Reached(guests.find(vm, disks, socket)));
  }

  @Override
  public List<String> domains() {
    return Problems.guard(guests::domains);
  }

  @Override
  public Pausing pausing(String domain, Path socket) {
    return new Reached(domain)
        .ask(vm -> {
          boolean paused = vm.isPausedByServer();
          return new Pausing(
              paused || !vm.waitsForServer() ? ServedGuests.inUse(vm, socket) : List.of(), paused);
        });
  }

  @Override
  public List<String> thawLeft(Path socket) {
    return Problems.guard(() -> GuestMarker.releaseAll(socket.resolveSibling(".")));
  }

  @Override
  public Guest reach(String address) {
    return new Reached(address);
  }

  @Override
  public void requireSameSize(List<String> disks, String snapshot) {
    for (String disk : disks) {
      DiskAddress address = DiskAddress.parse(disk);
      long now = Problems.guard(() -> resolver.disk(address).disk().size());
      long then =
          Problems.guard(
              () -> snapshotViews.show(resolver.disk(address), address.at(snapshot)).size());
      if (now != then) {
        throw new RefusedException(
            ProblemCode.VM_RUNS,
            "disk '%s' has %d bytes but its snapshot has %d, and its VM is running"
                .formatted(disk, now, then),
            "Shut the VM down, then revert it.");
      }
    }
  }

  @Override
  public void revert(
      String vm,
      List<String> disks,
      String snapshot,
      @Nullable String keepAs,
      @Nullable Instant keepUntil) {
    Problems.guard(() -> {
      vms.revertTaken(
          vm,
          addresses(disks),
          snapshot,
          new VmRollbacks.Spec(keepAs, keepUntil, false, false, false, false));
      return true;
    });
  }

  private static List<DiskAddress> addresses(List<String> disks) {
    return disks.stream().map(DiskAddress::parse).toList();
  }

  @Override
  public List<Path> files(List<String> disks) {
    return operations.onDisks(
        addresses(disks),
        found ->
            found.stream()
                .map(disk -> disk.poolDir().file(Layers.active(context, disk.disk())))
                .toList());
  }
}
