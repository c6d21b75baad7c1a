// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.pool.Capability;
import io.varve.api.pool.CompactionSettings;
import io.varve.api.pool.HeldFiles;
import io.varve.api.pool.IoMode;
import io.varve.api.pool.IoModeSetting;
import io.varve.api.pool.LowSpace;
import io.varve.api.pool.Pool;
import io.varve.api.pool.PoolAccount;
import io.varve.api.pool.PoolDetails;
import io.varve.api.pool.PoolKind;
import io.varve.api.pool.Reserve;
import io.varve.api.pool.Storage;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.text.Count;
import io.varve.engine.text.TimeSpan;
import io.varve.ops.Enums;
import io.varve.ops.Problems;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/// Pools as text.
final class PoolText {
  private PoolText() {}

  static List<String> lines(Session session, PoolDetails details) {
    Pool pool = details.pool();
    Table facts = new Table(Column.left(""), Column.left(""));
    facts.row("kind", Enums.word(pool.kind()) + " storage");
    facts.row("path", pool.path());
    facts.row("members", members(pool));
    if (pool.kind() == PoolKind.VIRTUAL) {
      facts.row("compaction", compaction(pool.compaction()));
    }
    facts.row(
        "holds",
        "%s, %s, %s; %s on the host"
            .formatted(
                Count.of(pool.disks(), "disk"),
                Count.of(pool.snapshots(), "snapshot"),
                Count.of(pool.layers(), "layer"),
                session.size(pool.allocatedBytes())));
    if (pool.undeleteSeconds() > 0) {
      facts.row("undelete", undelete(pool));
    }
    Storage store = pool.store();
    if (store != null) {
      facts.row(
          "storage",
          store.totalBytes() == 0
              ? store.fileSystem() + ", size unknown"
              : "%s, %s free of %s"
                  .formatted(
                      store.fileSystem(),
                      session.size(store.freeBytes()),
                      session.size(store.totalBytes())));
      facts.row("features", abilities(store));
    }
    facts.row(
        "reserve", reserve(session, details.reserve()) + ": imports and merges leave it untouched");
    if (details.ioMode() != null) {
      facts.row("I/O mode", ioMode(details.ioMode()));
    }
    if (details.autoRefresh() != null) {
      facts.row(
          "auto-refresh",
          details.autoRefresh() ? "on: upkeep makes running VMs release deleted layers" : "off");
    }
    if (details.readRate() > 0) {
      facts.row("read rate", readRate(session, details.readRate()));
    }
    HeldFiles held = details.heldOpen();
    if (held != null && (held.bytes() > 0 || !held.complete())) {
      facts.row("held open", held(session, pool.name(), held));
    }
    if (pool.problem() != null) {
      facts.row("problem", pool.problem());
    }
    List<String> lines = new ArrayList<>();
    lines.add("pool " + pool.name());
    lines.addAll(session.table(facts, "  "));
    lines.addAll(verbs(session, pool));
    return lines;
  }

  private static String held(Session session, String pool, HeldFiles held) {
    if (held.bytes() == 0) {
      return "unknown: a VM or server of another user, container or host cannot be inspected";
    }
    return "%s%s of deleted layers, by PID %s; to release it: varve pool collect %s"
        .formatted(
            held.complete() ? "" : "at least ",
            session.size(held.bytes()),
            names(held.processes().stream().map(String::valueOf).toList()),
            pool);
  }

  static List<String> space(Session session, String pool, PoolAccount space) {
    long states = space.vmStateBytes();
    Table facts = new Table(Column.left(""), Column.left(""));
    facts.row("virtual size", session.size(space.virtualBytes()) + " in all disks");
    facts.row(
        "data",
        "%s: %s shared, %s unreferenced"
            .formatted(
                session.size(space.dataBytes()),
                session.size(space.sharedBytes()),
                session.size(space.deadBytes())));
    if (space.waitingBytes() > 0) {
      facts.row(
          "waiting",
          "%s of recoverable snapshots and disks; to free it now: varve pool collect %s --now"
              .formatted(session.size(space.waitingBytes()), pool));
    }
    facts.row("index", session.size(space.indexBytes()));
    if (states > 0) {
      facts.row("VM states", session.size(states) + " of memory, firmware variables and metadata");
    }
    if (space.unreadLayers() > 0) {
      facts.row("not counted", Count.of(space.unreadLayers(), "layer") + " that cannot be read");
    }
    return session.table(facts, "  ");
  }

  private static String abilities(Storage store) {
    return String.join(
        ", ",
        able("punch holes", store.punch()),
        able("reflink", store.reflink()),
        able("O_DIRECT", store.directIo()),
        able("sparse files", store.sparse()),
        able("locks", store.locks()));
  }

  private static String able(String what, boolean yes) {
    return what + (yes ? ": yes" : ": no");
  }

  /// The hosts that share the pool, and those that count.
  static String members(Pool pool) {
    String hosts = pool.hosts().isEmpty() ? "this host only" : "hosts " + names(pool.hosts());
    String witnesses =
        pool.witnesses().isEmpty() ? "no witness" : "witness " + names(pool.witnesses());
    return "%s; %s; profile %s".formatted(hosts, witnesses, Enums.word(pool.profile()));
  }

  private static String names(List<String> names) {
    return String.join(", ", names);
  }

  /// Whether the pool supports each operation, and the fix for those that it does not.
  static List<String> verbs(Session session, Pool pool) {
    Table verbs = new Table(Column.left(""), Column.left(""));
    row(verbs, "storage snapshot", pool.verbs().storageSnapshot());
    row(verbs, "compute snapshot", pool.verbs().computeSnapshot());
    row(verbs, "fast clone", pool.verbs().fastClone());
    row(verbs, "full clone", pool.verbs().fullClone());
    return session.table(verbs, "  ");
  }

  private static void row(Table table, String operation, Capability capability) {
    table.row(operation, (capability.allowed() ? "yes: " : "no: ") + capability.reason());
    if (!capability.allowed() && capability.cure() != null) {
      table.row("", "cure: " + Problems.cure(capability.cure()));
    }
  }

  static String compaction(CompactionSettings settings) {
    List<String> limits = new ArrayList<>();
    if (settings.softDepth() != null) {
      limits.add("disks of more than %d layers".formatted(settings.softDepth()));
    }
    if (settings.deadPercent() != null) {
      limits.add("at %d%% unreferenced data or more".formatted(settings.deadPercent()));
    }
    return limits.isEmpty() ? "compacted on request" : "compacts " + String.join(", and ", limits);
  }

  static String undelete(Pool pool) {
    return pool.undeleteSeconds() == 0
        ? "deletes free their space at once"
        : "deleted snapshots and disks are recoverable for "
            + TimeSpan.display(Duration.ofSeconds(pool.undeleteSeconds()));
  }

  static String reserve(Session session, Reserve reserve) {
    Long max = reserve.maxBytes();
    if (max == null) {
      return reserve.percent() + "% of the file system";
    }
    return reserve.percent() == null
        ? session.size(max)
        : "%d%% of the file system, at most %s".formatted(reserve.percent(), session.size(max));
  }

  static String lowSpace(Session session, LowSpace low) {
    return "! %s is nearly full: %s free of %s"
        .formatted(low.path(), session.size(low.freeBytes()), session.size(low.totalBytes()));
  }

  static String readRate(Session session, long rate) {
    return rate == 0
        ? "no limit"
        : "at most %s/s for mirrors, backups and replicas".formatted(session.size(rate));
  }

  static String ioMode(IoModeSetting mode) {
    return mode.effective().name().toLowerCase(Locale.ROOT)
        + (mode.configured() == IoMode.DEFAULT ? " (default)" : "");
  }
}
