// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm;

import io.varve.engine.vm.DiskWriter;
import io.varve.engine.vm.Freeze;
import io.varve.engine.vm.GuestControl;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;

/// Has the server switch the disks of a VM while the guest's file systems are frozen. A slow server
/// does not keep the guest frozen: the snapshot is that of a power cut then.
///
/// @param guest the VM's own program
record GuestSwitch(
    GuestAddress address, DiskWriter server, GuestControl guest, Duration freezeTimeout) {
  SwitchOutcome run(List<NewLayer> layers) throws VmException {
    try (GuestMarker note = GuestMarker.take(address)) {
      if (note == null || (note.isSet() && !guest.thaw())) {
        throw new VmException(
            "the guest is still being thawed after an earlier snapshot",
            "Try again in a moment, or omit --quiesce.");
      }
      return run(layers, note);
    } catch (VmException e) {
      throw e;
    } catch (IOException e) {
      throw new NoAnswerException(
          "cannot record that the guest is frozen: " + e.getMessage(),
          "Run Varve as the user of the server, or as root.",
          e);
    }
  }

  private SwitchOutcome run(List<NewLayer> layers, GuestMarker note) throws IOException {
    Freeze freeze = guest.freeze();
    long start = System.nanoTime();
    CompletableFuture<SwitchOutcome> switched;
    int frozen;
    List<String> troubles = new ArrayList<>();
    try {
      note.set(address.guest());
      frozen = freeze.begin(freezeTimeout);
      switched = send(layers);
      if (!endsWithin(switched, freeze.left())) {
        frozen = 0;
        troubles.add("The guest was thawed before its disks had switched.");
      }
    } finally {
      if (freeze.end()) {
        note.clear();
      } else {
        troubles.add("The guest has not thawed its file systems yet. The server will retry.");
      }
    }
    if (freeze.hasLapsed()) {
      frozen = 0;
      troubles.add("The guest reported that its file systems did not stay frozen.");
    }
    Duration pause = Duration.ofNanos(System.nanoTime() - start);
    return new SwitchOutcome(frozen, false, pause, troubles).and(await(switched).troubles());
  }

  private CompletableFuture<SwitchOutcome> send(List<NewLayer> layers) {
    return CompletableFuture.supplyAsync(
        () -> {
          try {
            return server.switchTo(layers, SwitchOrder.PLAIN);
          } catch (VmException e) {
            throw new CompletionException(e);
          }
        },
        Thread.ofPlatform().daemon().name("switch")::start);
  }

  private static boolean endsWithin(CompletableFuture<?> order, Duration longest) {
    return order
        .handle((_, _) -> true)
        .completeOnTimeout(false, longest.toNanos(), TimeUnit.NANOSECONDS)
        .join();
  }

  private static SwitchOutcome await(CompletableFuture<SwitchOutcome> order) throws VmException {
    try {
      return order.join();
    } catch (CompletionException e) {
      if (e.getCause() instanceof VmException refusal) {
        throw refusal;
      }
      throw e;
    }
  }
}
