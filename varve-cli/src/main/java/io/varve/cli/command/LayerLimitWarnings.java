// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmLayerCount;
import io.varve.image.words.ShellWord;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;

/// Warns before a libvirt VM reaches the limit on the layers of a disk.
final class LayerLimitWarnings {
  private LayerLimitWarnings() {}

  /// For `upkeep` and `doctor`: disks that have used half of the limit, which at 200 layers leaves
  /// an hourly schedule four days.
  static List<String> due(Session session, Predicate<String> pools) {
    return warnings(session, each -> pools.test(pool(each)) && each.counted() >= each.safe() / 2);
  }

  /// For `schedule set`: every disk of the schedule that the limit applies to.
  static List<String> of(Session session, ScheduleSubject subject) {
    return warnings(
        session,
        each ->
            subject
                .name()
                .equals(
                    switch (subject.kind()) {
                      case POOL -> pool(each);
                      case DISK -> each.disk();
                      case VM -> each.vm();
                    }));
  }

  /// For `disk send --follow`: the disks that the limit applies to, unless a schedule provides
  /// their snapshots.
  static List<String> ofFollowed(Session session, List<String> disks) {
    Set<String> scheduled = session.varve().schedules().dailyDisks();
    return session.varve().vms().layerCounts().stream()
        .filter(each -> disks.contains(each.disk()) && !scheduled.contains(each.disk()))
        .map(each ->
            "While VM %s runs, every upkeep adds a layer to %s, unless it has a daily schedule (varve schedule set vm:%1$s --keep 7d). %s"
                .formatted(each.vm(), each.disk(), text(each)))
        .toList();
  }

  private static List<String> warnings(Session session, Predicate<VmLayerCount> wanted) {
    return session.varve().vms().layerCounts().stream()
        .filter(wanted)
        .map(LayerLimitWarnings::text)
        .toList();
  }

  private static String pool(VmLayerCount count) {
    return count.disk().substring(0, count.disk().indexOf('/'));
  }

  static String text(VmLayerCount count) {
    String remedy =
        count.depth() >= count.safe() / 2
            ? "Delete snapshots to shorten its %d layers, then shut the VM down and start it."
                .formatted(count.depth())
            : "Deleting snapshots does not reset that count; shutting the VM down does.";
    return "%s %s Disks from varve serve have no such limit: varve attach %s --vm %s"
        .formatted(limit(count), remedy, ShellWord.of(count.disk()), ShellWord.of(count.vm()));
  }

  private static String limit(VmLayerCount count) {
    if (count.safe() < count.limit()) {
      return ("libvirt counts %d layers of %s. Above %d, VM %s may not start. This bug in libvirt"
              + " 10.8 to 11.10 also stops the VM if libvirtd restarts. It is fixed in 12.0 and"
              + " may be fixed in your distribution.")
          .formatted(count.counted(), count.disk(), count.safe(), count.vm());
    }
    return "libvirt allows %d more snapshots of %s while VM %s runs (%d of %d layers)."
        .formatted(count.snapshotsLeft(), count.disk(), count.vm(), count.counted(), count.limit());
  }

  /// Prints to standard error, one sentence per line. JSON output has a `warnings` field instead.
  static void print(Session session, List<String> warnings) {
    for (String warning : warnings) {
      ("! " + warning).replace(". ", ".\n  ").lines().forEach(session::note);
    }
  }
}
