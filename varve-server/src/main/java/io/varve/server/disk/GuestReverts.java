// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.GuestHost;
import io.varve.nbd.NbdServer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Takes disks back to a snapshot while a VM has them:
///
/// 1. the guest stands, with all flushed that it had written;
/// 2. it is noted that the guest is to begin anew, and nobody gets its disks any more;
/// 3. its connections end;
/// 4. the disks are reverted, as any that nobody has open;
/// 5. the guest is reset, gets its disks again, and goes on.
///
/// A command that is killed meanwhile changes nothing: the server does all of it. Where the server
/// is killed, the next one does 5. Until then a guest that somebody lets go on waits for its disks,
/// or meets a [DeadEnd].
public final class GuestReverts {
  private final DiskHost host;
  private final GuestHost guests;
  private final ServedDisks disks;
  private final GuestResets resets;
  private final ClientNotes notes;
  private final NbdServer server;
  private final Path socket;

  private String told = "";

  /// @param socket where clients ask for disks
  public GuestReverts(
      DiskHost host,
      GuestHost guests,
      ServedDisks disks,
      GuestResets resets,
      ClientNotes notes,
      NbdServer server,
      Path socket) {
    this.host = host;
    this.guests = guests;
    this.disks = disks;
    this.resets = resets;
    this.notes = notes;
    this.server = server;
    this.socket = socket;
  }

  /// See [PausedGuests]. Never in the midst of a revert.
  public synchronized void resumePaused(Consumer<String> log) {
    disks.paused().look(log);
  }

  /// Has disks open for a guest that runs and has not connected.
  public void keep(List<String> names) throws IOException {
    for (String name : names) {
      String key = host.find(DiskAddress.parse(name)).key();
      if (disks.openNow(key) == null && !resets.keeps(key)) {
        disks.keepPlace(key);
      }
    }
  }

  /// @param vm as Varve calls it
  /// @param names of all its disks that go back
  /// @param keepAs the snapshot that keeps what each disk is now, or null
  public synchronized void revert(
      String vm, List<String> names, String snapshot, @Nullable String keepAs) throws IOException {
    List<String> keys = new ArrayList<>();
    for (String name : names) {
      String key = host.find(DiskAddress.parse(name)).key();
      requireOneClient(name, disks.openNow(key));
      keys.add(key);
    }
    guests.requireSameSize(names, snapshot);
    GuestHost.Guest guest = guests.find(vm, names, socket);
    List<Path> before = guests.files(names);
    PendingReset begun = new PendingReset(guest.address(), guest.runs(), false, keys);
    resets.begin(begun);
    PendingReset reset = stop(guest, begun);
    try {
      for (String key : keys) {
        takeAway(key);
      }
      guests.revert(vm, names, snapshot, keepAs);
    } catch (IOException | RuntimeException e) {
      finish(reset, guest, !isUnchanged(names, before), e);
      throw e;
    }
    finish(reset, guest, true, null);
  }

  /// Another guest would not be reset, and write what it remembers over the other content.
  private static void requireOneClient(String name, @Nullable OpenDisk disk) {
    int clients = disk == null ? 0 : disk.clients();
    if (clients > 1) {
      throw new BusyException(
          ProblemCode.BUSY,
          "%d clients have disk '%s' open, expected only the VM".formatted(clients, name),
          "Disconnect the others, or shut the VM down, then try again.");
    }
  }

  private PendingReset stop(GuestHost.Guest guest, PendingReset begun) throws IOException {
    try {
      guest.pause();
      return resets.take(begun);
    } catch (IOException | RuntimeException e) {
      // It may stand all the same.
      resets.leave(begun);
      throw e;
    }
  }

  private void takeAway(String key) throws IOException {
    OpenDisk disk = disks.openNow(key);
    if (disk != null) {
      disks.takeFrom(server, disk);
    }
    // Others leave the disk alone that would change it beneath the guest.
    notes.hold(key);
  }

  private boolean isUnchanged(List<String> names, List<Path> before) {
    try {
      return guests.files(names).equals(before);
    } catch (VarveException _) {
      return false;
    }
  }

  /// @param because what the caller is told in any case, or null
  private void finish(
      PendingReset reset, GuestHost.Guest guest, boolean anew, @Nullable Exception because)
      throws IOException {
    try {
      finish(reset, guest, anew);
    } catch (VarveException e) {
      if (guest.isGone()) {
        // It starts on what its disks are.
        giveBack(reset, true);
        resets.end(reset);
        return;
      }
      resets.leave(reset);
      if (because == null) {
        throw e;
      }
      because.addSuppressed(e);
    }
  }

  /// @param anew it remembers a content that is not there any more
  private void finish(PendingReset reset, GuestHost.Guest guest, boolean anew) throws IOException {
    if (anew) {
      guest.reset();
    }
    giveBack(reset, anew);
    if (reset.ran() && !guest.runs()) {
      guest.resume();
    }
    resets.end(reset);
  }

  /// A guest that is to begin anew may find any content. Another one finds what it remembers: the
  /// disks are in use from now on, whenever it asks for them.
  private void giveBack(PendingReset reset, boolean anew) throws IOException {
    if (reset.taken()) {
      for (String key : reset.keys()) {
        notes.end(key);
        if (!anew) {
          disks.keepPlace(key);
        }
      }
      resets.giveBack(reset);

      reset.keys().forEach(key -> server.disconnect(ServedDisks.deadEnd(key)));
    }
  }

  /// Sees to guests that a snapshot has left frozen. Told again and again.
  public void thawLeft(Consumer<String> log) {
    for (String guest : guests.thawLeft(socket)) {
      log.accept("a snapshot was interrupted: thawed the guest of %s".formatted(guest));
    }
  }

  /// Sees to guests that stand since a server was killed, or since their VM did not answer. Told
  /// again and again.
  public synchronized void finishLeft(Consumer<String> log) throws IOException {
    for (PendingReset reset : resets.left()) {
      GuestHost.Guest guest = guests.reach(reset.guest());
      try {
        if (guest.isGone()) {
          giveBack(reset, true);
          resets.end(reset);
          continue;
        }
        if (reset.taken()) {
          // Somebody may have let it go on.
          guest.pause();
        }
        finish(reset, guest, reset.taken());
        log.accept(
            "a revert was interrupted: the guest of %s %s"
                .formatted(reset.guest(), reset.taken() ? "was reset" : "resumes unchanged"));
      } catch (VarveException e) {
        String stands = "the guest of %s is paused: %s".formatted(reset.guest(), e.reason());
        if (!stands.equals(told)) {
          log.accept(stands);
          told = stands;
        }
      }
    }
  }
}
