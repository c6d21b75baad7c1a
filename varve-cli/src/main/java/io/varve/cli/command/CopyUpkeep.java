// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.UpkeepEvent.Kind;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// The replication step of `varve upkeep`.
final class CopyUpkeep {
  private static final Duration FRESH = Duration.ofHours(25);

  private CopyUpkeep() {}

  static void run(Session session, @Nullable String pool, Consumer<UpkeepEvent> events)
      throws IOException {
    for (Copies.Followed each : session.varve().copies().followed()) {
      List<String> disks =
          each.disks().stream()
              .filter(disk -> pool == null || disk.startsWith(pool + "/"))
              .toList();
      if (disks.isEmpty()) {
        continue;
      }
      CopyPlace place = CopyPlace.parse(each.to());
      new CopyRun(session.varve(), session.terminal(), true)
          .run(
              disks,
              place,
              disk -> !hasFresh(session, disk),
              new CopyRun.Listener() {
                @Override
                public void sent(String disk, CopyOutcome outcome) {
                  Kind kind = outcome.sent().isEmpty() ? Kind.UNCHANGED : Kind.COPIED;
                  String text = CopyGroup.words(session, outcome, place);
                  events.accept(
                      new UpkeepEvent(kind, disk, outcome.sent(), text, "", 0, outcome.jobs()));
                }

                @Override
                public void failed(String disk, VarveException why) {
                  String text = "not copied to %s: %s".formatted(place, why.reason());
                  events.accept(
                      new UpkeepEvent(
                          Kind.FAILED, disk, List.of(), text, why.cure(), 0, List.of()));
                }
              });
    }
  }

  /// A disk with a schedule has snapshots to send, and needs none for the copy.
  private static boolean hasFresh(Session session, String disk) {
    DiskAddress address = DiskAddress.parseDisk(disk);
    String parent = session.varve().disks().show(address).parent();
    if (parent == null || parent.contains("@")) {
      return false;
    }
    SnapshotView newest = session.varve().snapshots().show(address.at(parent));
    return Remarks.of(session, newest).scheduled()
        && newest.created().isAfter(session.terminal().clock().instant().minus(FRESH));
  }
}
