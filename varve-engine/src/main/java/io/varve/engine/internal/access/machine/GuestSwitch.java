// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.internal.access.machine.GuestMarker.Duty;
import io.varve.engine.vm.DiskWriter;
import io.varve.engine.vm.Freeze;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;

/// Switches served disks to new layers with the help of the guest's hypervisor.
///
/// | needed | how |
/// |---|---|
/// | memory, or disks in files as well | the server switches while the hypervisor has paused the guest for its own switch |
/// | quiesced file systems | the guest is frozen meanwhile, but not for longer than its timeout |
///
/// A [GuestMarker] records what the guest needs if this process dies.
public record GuestSwitch(GuestAddress address, DiskWriter server, RunningVm guest) {

  public static GuestSwitch of(VmConnector connector, VmSession server, VmSession guest)
      throws IOException {
    RegisteredVm vm = connector.catalog().require(guest.name());
    String address = ServerAddress.server(server.isServer() ? server.name() : vm.address());
    return new GuestSwitch(new GuestAddress(address, vm.guestAddress()), server.vm(), guest.vm());
  }

  private interface Switch {
    SwitchOutcome run() throws VmException;
  }

  /// @param served the layers for the server
  /// @param files the layers for the hypervisor, which switches first
  public SwitchOutcome run(List<NewLayer> served, List<NewLayer> files, SwitchOrder request)
      throws VmException {
    if (request.quiesce() && request.memory() != null) {
      throw new VmException(
          "a snapshot with memory includes the guest's unwritten data, and needs no frozen file"
              + " systems",
          "Use either --memory or --quiesce.");
    }
    try (GuestMarker marker = GuestMarker.take(address)) {
      if (marker == null || !marker.discharge(guest)) {
        throw new VmException(
            "the guest is still being thawed or resumed after an earlier snapshot",
            "Try again in a moment.");
      }
      Set<Duty> duties = EnumSet.noneOf(Duty.class);
      Switch disks = () -> server.switchTo(served, SwitchOrder.PLAIN);
      if (request.memory() != null || !files.isEmpty()) {
        duties.add(guest.state() == VmState.RUNNING ? Duty.RESUME : Duty.SETTLE);
        disks = () -> paused(served, files, request);
      }
      if (request.quiesce()) {
        return frozen(disks, request.freezeTimeoutOrDefault(), marker, duties);
      }
      marker.set(address.guest(), duties);
      SwitchOutcome outcome = disks.run();
      marker.clear();
      return outcome;
    } catch (VmException e) {
      throw e;
    } catch (IOException e) {
      throw new NoAnswerException(
          "cannot record that the guest is frozen or paused: " + e.getMessage(),
          "Run Varve as the user of the server, or as root.",
          e);
    }
  }

  private SwitchOutcome paused(List<NewLayer> served, List<NewLayer> files, SwitchOrder request)
      throws VmException {
    SwitchOrder.Step switchServed =
        () -> {
          try {
            server.switchTo(served, SwitchOrder.PLAIN);
          } catch (VmException e) {
            throw files.isEmpty() ? e : incomplete(e);
          }
        };
    return guest.switchTo(
        files, new SwitchOrder(false, request.memory(), null, switchServed, request.reserve()));
  }

  private static VmException incomplete(VmException cause) {
    return new NoAnswerException(
        "the VM's disks in files have the snapshot, but its served disks may not: "
            + cause.getMessage(),
        "Check that varve serve is running. Delete the snapshot from the disks that have it, and"
            + " take it again.",
        cause);
  }

  /// Switches the disks while the guest's file systems are frozen. If the switch outlasts the
  /// timeout, the guest is thawed anyway and the snapshot is only crash-consistent.
  private SwitchOutcome frozen(Switch disks, Duration timeout, GuestMarker marker, Set<Duty> duties)
      throws IOException {
    Freeze freeze = guest.freeze();
    long start = System.nanoTime();
    CompletableFuture<SwitchOutcome> switched;
    int frozen;
    List<String> warnings = new ArrayList<>();
    boolean thawed;
    try {
      Set<Duty> withThaw = EnumSet.of(Duty.THAW);
      withThaw.addAll(duties);
      marker.set(address.guest(), withThaw);
      frozen = freeze.begin(timeout);
      switched = send(disks);
      if (!completesWithin(switched, freeze.left())) {
        frozen = 0;
        warnings.add("The guest was thawed before its disks had switched.");
      }
    } finally {
      thawed = freeze.end();
      if (!thawed) {
        warnings.add("The guest has not thawed its file systems yet. The server will retry.");
      } else if (duties.isEmpty()) {
        marker.clear();
      }
    }
    if (freeze.hasLapsed()) {
      frozen = 0;
      warnings.add(Freeze.LAPSED);
    }
    Duration pause = Duration.ofNanos(System.nanoTime() - start);
    List<String> switchWarnings = await(switched).troubles();
    if (thawed) {
      marker.clear();
    }
    return new SwitchOutcome(frozen, false, pause, warnings).and(switchWarnings);
  }

  private static CompletableFuture<SwitchOutcome> send(Switch disks) {
    return CompletableFuture.supplyAsync(
        () -> {
          try {
            return disks.run();
          } catch (VmException e) {
            throw new CompletionException(e);
          }
        },
        Thread.ofPlatform().daemon().name("switch")::start);
  }

  private static boolean completesWithin(CompletableFuture<?> future, Duration timeout) {
    return future
        .handle((_, _) -> true)
        .completeOnTimeout(false, timeout.toNanos(), TimeUnit.NANOSECONDS)
        .join();
  }

  private static SwitchOutcome await(CompletableFuture<SwitchOutcome> future) throws VmException {
    try {
      return future.join();
    } catch (CompletionException e) {
      if (e.getCause() instanceof VmException refusal) {
        throw refusal;
      }
      throw e;
    }
  }
}
