// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.Attachments;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.GuestHost;
import io.varve.engine.shared.Migration;
import io.varve.server.runtime.ServerLog;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Reverts the disks of a running VM:
///
/// 1. The attachments become `RESET_PENDING`, and the guest is paused, which flushes its writes.
/// 2. The attachments are marked as changed, so that clients get only a [FailingDevice].
/// 3. The disks are closed, and reverted like those of a stopped VM.
/// 4. The guest is reset, the mark is removed, and the disks are reopened.
/// 5. The guest resumes, and the attachments leave `RESET_PENDING`.
///
/// After a crash the next server runs steps 4 and 5. It resets the guest only if the mark is set.
final class GuestReverts {
  private final DiskHost host;
  private final Attachments attachments;
  private final GuestHost guests;
  private final OpenDiskTable table;
  private final ClientAdmission admission;
  private final PausedGuests paused;
  private final Path socket;
  private String lastFailure = "";

  /// @param socket where clients connect
  GuestReverts(
      DiskHost host,
      GuestHost guests,
      OpenDiskTable table,
      ClientAdmission admission,
      PausedGuests paused,
      Path socket) {
    this.host = host;
    this.attachments = host.attachments();
    this.guests = guests;
    this.table = table;
    this.admission = admission;
    this.paused = paused;
    this.socket = socket;
  }

  /// See [PausedGuests]. Never runs during a revert.
  synchronized void resumePaused(ServerLog log) {
    paused.check(log::warning);
  }

  /// See [io.varve.engine.vm.ServingWriter#revert].
  synchronized void revert(
      String vm,
      List<String> names,
      String snapshot,
      @Nullable String keepAs,
      @Nullable Instant keepUntil) {
    List<Attachment> rows = names.stream().map(this::soleAttachment).toList();
    guests.requireSameSize(names, snapshot);
    GuestHost.Guest guest = guests.find(vm, names, socket);
    List<Path> before = guests.files(names);
    Attachment.Reset reset = new Attachment.Reset(guest.address(), guest.runs());
    updateAll(rows, row -> row.resetPending(reset));
    // If one of these two fails, finishInterrupted resumes the guest.
    guest.pause();
    updateAll(rows, row -> row.withContent(Attachment.Content.CHANGED));
    try {
      rows.forEach(this::close);
      guests.revert(vm, names, snapshot, keepAs, keepUntil);
    } catch (RuntimeException e) {
      try {
        finish(rows, reset, guest, !isUnchanged(names, before));
      } catch (VarveException second) {
        e.addSuppressed(second);
      }
      throw e;
    }
    finish(rows, reset, guest, true);
  }

  /// A second guest would not be reset, and would write its cached state over the new content.
  private Attachment soleAttachment(String name) {
    OpenDisk disk = table.find(host.find(DiskAddress.parse(name)).key());
    Attachment row = disk == null ? null : disk.attachment();
    if (disk == null || row == null) {
      throw detached(name);
    }
    Migration migration = table.migration(disk.known());
    if (migration != null) {
      throw new BusyException(
          ProblemCode.BUSY, migration.subject() + " is migrating", migration.howToEnd());
    }
    int clients = Math.max(disk.clients(), row.clients().size());
    if (clients > 1) {
      throw new BusyException(
          ProblemCode.BUSY,
          "%d clients have disk '%s' open, expected only the VM".formatted(clients, name),
          "Disconnect the others, or shut the VM down, then try again.");
    }
    return row;
  }

  private static BusyException detached(String disk) {
    return new BusyException(
        ProblemCode.CONFLICT,
        "disk '" + disk + "' is not attached to the VM for writing",
        "Shut the VM down, then revert it.");
  }

  private void updateAll(List<Attachment> rows, UnaryOperator<Attachment> change) {
    List<UUID> updated = attachments.update(rows, change).stream().map(Attachment::epoch).toList();
    for (Attachment row : rows) {
      if (!updated.contains(row.epoch())) {
        throw detached(row.export().toString());
      }
    }
  }

  private void close(Attachment row) {
    OpenDisk disk = table.find(row.disk().toString());
    if (disk != null) {
      disk.evict(Runnable::run);
      paused.connectionsEnded();
    }
  }

  private boolean isUnchanged(List<String> names, List<Path> before) {
    try {
      return guests.files(names).equals(before);
    } catch (VarveException _) {
      // A needless reset is safe, and a missing one is not.
      return false;
    }
  }

  /// Runs steps 4 and 5. If the guest does not answer, the rows stay for [#finishInterrupted].
  private void finish(
      List<Attachment> rows, Attachment.Reset reset, GuestHost.Guest guest, boolean changed) {
    try {
      if (changed) {
        guest.reset();
      }
      for (Attachment row : readmit(rows)) {
        table.reopen(row);
      }
      if (reset.resume() && !guest.runs()) {
        guest.resume();
      }
    } catch (VarveException e) {
      if (!guest.isGone()) {
        throw e;
      }
      readmit(rows);
    }
    end(rows);
  }

  private List<Attachment> readmit(List<Attachment> rows) {
    List<Attachment> now =
        attachments.update(rows, row -> row.withContent(Attachment.Content.UNCHANGED));
    now.forEach(row -> admission.disconnectWaiting(row.disk().toString()));
    return now;
  }

  private void end(List<Attachment> rows) {
    for (Attachment row : attachments.update(rows, Attachment::resetDone)) {
      OpenDisk disk = table.find(row.disk().toString());
      if (disk != null) {
        disk.refreshRow();
      }
    }
  }

  /// Thaws and resumes the guests that an interrupted snapshot left frozen or paused.
  void thawAbandoned(ServerLog log) {
    for (String guest : guests.thawLeft(socket)) {
      log.warning("a snapshot was interrupted: thawed or resumed the guest of %s".formatted(guest));
    }
  }

  /// Completes the reverts that a crash interrupted, or whose guest did not answer.
  synchronized void finishInterrupted(ServerLog log) {
    Map<Attachment.Reset, List<Attachment>> pending = new LinkedHashMap<>();
    for (Attachment row : table.attachments()) {
      Attachment.Reset reset = row.reset();
      if (reset != null) {
        pending.computeIfAbsent(reset, _ -> new ArrayList<>()).add(row);
      }
    }
    pending.forEach((reset, rows) -> {
      try {
        finishInterrupted(reset, rows, log);
      } catch (VarveException e) {
        String failure = "the guest of %s is paused: %s".formatted(reset.guest(), e.reason());
        if (!failure.equals(lastFailure)) {
          log.error(failure);
          lastFailure = failure;
        }
      }
    });
  }

  private void finishInterrupted(Attachment.Reset reset, List<Attachment> rows, ServerLog log) {
    GuestHost.Guest guest = guests.reach(reset.guest());
    if (guest.isGone()) {
      end(readmit(rows));
      return;
    }
    boolean changed = rows.stream().anyMatch(Attachment::needsReset);
    if (changed) {
      // Somebody may have resumed it.
      guest.pause();
    }
    finish(rows, reset, guest, changed);
    log.warning(
        "a revert was interrupted: the guest of %s %s"
            .formatted(reset.guest(), changed ? "was reset" : "resumes unchanged"));
  }
}
