// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.access.machine.GuestMarker;
import io.varve.engine.internal.access.machine.GuestMarker.Duty;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.disk.snapshot.storage.TakeLiveSnapshot;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.Freeze;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.engine.vm.Watchdog;
import io.varve.image.threads.Together;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/// Pauses the running guests of several VMs together. A guest that was paused before is left alone.
///
/// Each other guest has a [GuestMarker] from before it is frozen or paused until it runs again. If
/// this process dies, the [GuestWatchdog] acts on the markers. If that dies too, recovery does.
final class GroupPause implements Closeable {
  /// A VM that has a process.
  static final class Guest {
    private final String vm;
    private final String address;
    private final GuestMarker marker;
    private boolean running;
    private boolean paused;
    private @Nullable Freeze freeze;
    private int frozen;
    private @Nullable String freezeFailure;
    private final List<String> troubles = new ArrayList<>();

    private Guest(String vm, String address, GuestMarker marker) {
      this.vm = vm;
      this.address = address;
      this.marker = marker;
    }

    /// For a caller that freezes the guest itself. Unless [#markThawed] follows, the guest is
    /// thawed when the pause is closed.
    void markFrozen() throws IOException {
      marker.set(address, EnumSet.of(Duty.THAW));
    }

    void markThawed() throws IOException {
      marker.clear();
    }

    /// Why its optional freeze has failed.
    Optional<String> freezeFailure() {
      return Optional.ofNullable(freezeFailure);
    }
  }

  /// A guest with the connection to its hypervisor, and what it does during the pause.
  ///
  /// @param spec has the mode of quiescing for this guest
  record Part(
      Guest guest,
      RunningVm hypervisor,
      VmSnapshotSpec spec,
      TakeLiveSnapshot.PreparedSwitch disks) {}

  /// @param switches one for each part
  record Result(List<SwitchOutcome> switches, Duration pause) {}

  private final Context context;
  private final Watchdog watchdog;
  private final List<Guest> guests = new ArrayList<>();

  GroupPause(Context context) throws IOException {
    this.context = context;
    this.watchdog =
        new Watchdog(GuestWatchdog.class, Files.createDirectories(folder(context)).toString());
  }

  static Path folder(Context context) {
    return context.config().home().resolve("paused-guests");
  }

  /// Resumes and thaws the guests that an interrupted pause has left, if they respond.
  static void releaseAbandoned(Context context) throws IOException {
    if (Files.isDirectory(folder(context))) {
      GuestMarker.releaseAll(folder(context));
    }
  }

  /// Takes the marker of a guest, and finishes what an earlier pause has left undone.
  Guest add(Machine machine, RunningVm hypervisor) throws IOException {
    GuestMarker marker = GuestMarker.take(folder(context), machine.guestAddress());
    if (marker == null) {
      throw stillHeld(machine.name());
    }
    Guest guest = new Guest(machine.name(), machine.guestAddress(), marker);
    guests.add(guest);
    if (!marker.discharge(hypervisor)) {
      throw stillHeld(guest.vm);
    }
    return guest;
  }

  static BusyException stillHeld(String vm) {
    return new BusyException(
        ProblemCode.BUSY,
        "the guest of VM '%s' is still paused or frozen for another operation".formatted(vm),
        "Try again in a moment. If it stays so, check its guest agent, or shut it down.");
  }

  /// Freezes all guests, pauses all, and switches them concurrently. A guest resumes as soon as it
  /// has switched: the others are still paused, so their snapshots cannot depend on it.
  ///
  /// @param optional a guest whose freeze fails is snapshotted without it
  Result switchAll(List<Part> parts, boolean optional) throws IOException {
    Map<Guest, SwitchOutcome> switched = new ConcurrentHashMap<>();
    Duration pause;
    try (Closeable _ = () -> each(parts, null, GroupPause::release)) {
      for (Part part : parts) {
        naming(part, () -> mark(part, optional));
      }
      each(
          parts.stream().filter(part -> part.guest.freeze != null).toList(),
          "freeze",
          part -> freeze(part, optional));
      long start = System.nanoTime();
      each(parts, "pause", part -> suspend(part.guest, part.hypervisor));
      each(
          parts,
          "switch",
          part -> {
            switched.put(part.guest, part.disks.run());
            if (part.hypervisor.state() != VmState.PAUSED) {
              throw new VmException(
                  "another program resumed or stopped it during the snapshot", "Try again.");
            }
            resume(part);
          });
      pause = Duration.ofNanos(System.nanoTime() - start);
    }
    List<SwitchOutcome> outcomes = new ArrayList<>();
    for (Part part : parts) {
      Guest guest = part.guest;
      outcomes.add(
          new SwitchOutcome(
                  guest.frozen, false, guest.running ? pause : Duration.ZERO, guest.troubles)
              .and(Objects.requireNonNull(switched.get(guest)).troubles()));
    }
    return new Result(
        outcomes, guests.stream().anyMatch(each -> each.running) ? pause : Duration.ZERO);
  }

  private static void mark(Part part, boolean optional) throws IOException {
    Guest guest = part.guest;
    guest.running = part.hypervisor.state() == VmState.RUNNING;
    if (part.spec.quiesce()) {
      tolerating(optional, guest, () -> guest.freeze = part.hypervisor.freeze());
    }
    if (guest.running) {
      guest.marker.set(
          guest.address,
          guest.freeze != null ? EnumSet.of(Duty.RESUME, Duty.THAW) : EnumSet.of(Duty.RESUME));
    }
  }

  private static void freeze(Part part, boolean optional) throws IOException {
    Guest guest = part.guest;
    Duration timeout =
        Objects.requireNonNullElse(
            part.spec.freezeTimeout(), VmSnapshotSpec.DEFAULT_FREEZE_TIMEOUT);
    tolerating(
        optional, guest, () -> guest.frozen = Objects.requireNonNull(guest.freeze).begin(timeout));
  }

  private static void tolerating(boolean optional, Guest guest, Together.Work freeze)
      throws IOException {
    try {
      freeze.run();
    } catch (VmException e) {
      if (!optional) {
        throw e;
      }
      guest.freezeFailure = e.getMessage();
    }
  }

  private static void suspend(Guest guest, RunningVm hypervisor) throws VmException {
    if (guest.running) {
      // Before the request, whose reply may be lost.
      guest.paused = true;
      hypervisor.suspend();
    }
  }

  private static void resume(Part part) throws VmException {
    if (part.guest.paused) {
      part.hypervisor.resume();
      part.guest.paused = false;
    }
  }

  /// Resumes and thaws a guest, also after a failure. Its marker stays unless both are certain.
  private static void release(Part part) throws IOException {
    Guest guest = part.guest;
    if (guest.paused && part.hypervisor.state() == VmState.PAUSED) {
      resume(part);
    }
    Freeze freeze = guest.freeze;
    boolean thawed = freeze == null || freeze.end() || part.hypervisor.thaw();
    if (freeze != null && freeze.hasLapsed()) {
      guest.frozen = 0;
      guest.troubles.add(Freeze.LAPSED);
    }
    if (thawed) {
      guest.marker.clear();
    } else {
      guest.troubles.add("The guest has not confirmed its thaw. Varve keeps trying.");
    }
  }

  /// Runs a task for all parts concurrently, and waits for them even if some fail.
  private void each(List<Part> parts, @Nullable String step, Together.WorkOn<Part> task)
      throws IOException {
    try (Together together = new Together()) {
      for (Part part : parts) {
        if (step != null) {
          context.step(SnapshotGroup.NAME, step);
        }
        together.begin(() -> naming(part, () -> task.run(part)));
      }
      together.end();
    }
  }

  private static void naming(Part part, Together.Work work) throws IOException {
    try {
      work.run();
    } catch (VmException e) {
      throw new VmException("VM '%s': %s".formatted(part.guest.vm, e.getMessage()), e.cure(), e);
    }
  }

  /// Releases the guests that still need it, and leaves those that do not respond to the watchdog.
  /// The caller has closed its connections to them.
  @Override
  public void close() throws IOException {
    try (watchdog) {
      boolean needed = false;
      for (Guest guest : guests) {
        try (GuestMarker marker = guest.marker) {
          needed |= marker.isSet();
        }
      }
      if (needed) {
        releaseAbandoned(context);
      }
      boolean released = true;
      for (Guest guest : guests) {
        if (GuestMarker.isAbandoned(folder(context), guest.address)) {
          released = false;
          context
              .config()
              .progress()
              .warning("the guest of VM '%s' may still be paused or frozen".formatted(guest.vm));
        }
      }
      if (released) {
        watchdog.dismiss();
      }
    }
  }
}
