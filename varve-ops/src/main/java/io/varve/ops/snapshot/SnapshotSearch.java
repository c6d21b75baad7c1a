// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import io.varve.api.ApiException;
import io.varve.api.disk.Account;
import io.varve.api.snapshot.FindSnapshots;
import io.varve.api.snapshot.SelectSnapshots;
import io.varve.api.snapshot.SnapshotMatch;
import io.varve.api.snapshot.SnapshotMatchList;
import io.varve.api.snapshot.SnapshotOrder;
import io.varve.api.snapshot.SnapshotSelection;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.history.Chronology;
import io.varve.engine.history.Timestamps;
import io.varve.engine.model.Keep;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.text.PointInTime;
import io.varve.ops.Glob;
import io.varve.ops.OperationContext;
import io.varve.ops.Page;
import io.varve.ops.disk.Accounts;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Finds snapshots across disks by pattern and age.
final class SnapshotSearch {
  private static final Instant EARLIEST = Instant.parse("0001-01-01T00:00:00Z");
  private static final Instant LATEST = Instant.parse("9999-12-31T00:00:00Z");

  private SnapshotSearch() {}

  static SnapshotMatchList find(FindSnapshots request, OperationContext context) {
    Instant before = olderThan(request.olderThan(), context);
    Map<String, List<FoundSnapshot>> groups = new LinkedHashMap<>();
    Set<String> pools = new LinkedHashSet<>();
    for (FoundSnapshot each : FoundSnapshot.all(context.varve(), request.pool(), request.match())) {
      if (isOlder(each, before) && !(request.byHand() && each.remark().scheduled())) {
        String key =
            each.vm() == null ? each.address() : "VM " + each.vm() + "@" + each.view().name();
        groups.computeIfAbsent(key, _ -> new ArrayList<>()).add(each);
        pools.add(each.view().disk().substring(0, each.view().disk().indexOf('/')));
      }
    }
    Accounts accounts = new Accounts(context);
    pools.forEach(accounts::addPool);
    List<SnapshotMatch> matches =
        groups.values().stream()
            .map(group -> match(group, accounts))
            .sorted(order(Objects.requireNonNullElse(request.by(), SnapshotOrder.AGE)))
            .toList();
    Page<SnapshotMatch> page = Page.of(matches, request.limit(), request.offset());
    return new SnapshotMatchList(page.items(), page.total(), forJson(before));
  }

  private static SnapshotMatch match(List<FoundSnapshot> group, Accounts accounts) {
    FoundSnapshot first = group.getFirst();
    List<SnapshotView> views = group.stream().map(FoundSnapshot::view).toList();
    return new SnapshotMatch(
        first.view().name(),
        first.vm(),
        views.stream().map(SnapshotView::disk).toList(),
        first.view().created(),
        exclusiveBytes(group, accounts),
        views.stream().flatMap(view -> view.clones().stream()).toList(),
        group.stream().anyMatch(FoundSnapshot::held),
        first.remark(),
        views.stream().map(SnapshotView::id).toList());
  }

  private static @Nullable Long exclusiveBytes(List<FoundSnapshot> group, Accounts accounts) {
    long bytes = 0;
    for (FoundSnapshot each : group) {
      Account account = accounts.get(each.address());
      if (account == null) {
        return null;
      }
      bytes += account.exclusiveBytes();
    }
    return bytes;
  }

  private static Comparator<SnapshotMatch> order(SnapshotOrder order) {
    return switch (order) {
      case AGE -> Comparator.comparing(SnapshotMatch::created).thenComparing(SnapshotMatch::label);
      case NAME -> Comparator.comparing(SnapshotMatch::label);
      case SPACE ->
          Comparator.comparingLong(
                  (SnapshotMatch each) -> Objects.requireNonNullElse(each.exclusiveBytes(), -1L))
              .reversed()
              .thenComparing(SnapshotMatch::created);
    };
  }

  /// Skips snapshots that are held or have clones, because the caller has not named them.
  static SnapshotSelection select(SelectSnapshots request, OperationContext context) {
    if (request.match().isEmpty()) {
      throw ApiException.usage("`match` is empty", "give '*' to select from all disks");
    }
    Instant before = olderThan(request.olderThan(), context);
    Keep keep = keep(request.keep());
    List<String> patterns =
        request.match().stream().map(name -> unambiguous(context.varve(), name)).toList();
    Map<String, List<FoundSnapshot>> byDisk = new LinkedHashMap<>();
    for (FoundSnapshot each : FoundSnapshot.all(context.varve(), null, patterns)) {
      byDisk.computeIfAbsent(each.view().disk(), _ -> new ArrayList<>()).add(each);
    }
    List<String> selected = new ArrayList<>();
    List<String> skipped = new ArrayList<>();
    for (List<FoundSnapshot> all : byDisk.values()) {
      if (keep != null) {
        // The state that a revert has kept expires by itself, and must not displace a snapshot.
        Set<UUID> undo =
            context
                .internals()
                .diskRollbacks()
                .undoSnapshots(DiskAddress.parseDisk(all.getFirst().view().disk()));
        all.removeIf(each -> undo.contains(each.view().id()));
      }
      Chronology<FoundSnapshot> dates =
          new Chronology<>(
              all, each -> each.view().created(), context.clock().instant().plus(Timestamps.SKEW));
      for (FoundSnapshot each : keep == null ? all : expired(keep, dates)) {
        if (before == null || dates.latest(each).isBefore(before)) {
          (each.held() || !each.view().clones().isEmpty() ? skipped : selected).add(each.address());
        }
      }
    }
    return new SnapshotSelection(selected, skipped, forJson(before));
  }

  private static List<FoundSnapshot> expired(Keep keep, Chronology<FoundSnapshot> dates) {
    ZoneId zone = ZoneId.systemDefault();
    return dates.expired(
        keep,
        _ -> true,
        zone,
        some -> keep.past(some, each -> each.view().created(), Instant.MAX, zone));
  }

  /// Qualifies a word as a pool, a disk or a VM. It is refused if two of those have the name.
  private static String unambiguous(Varve varve, String name) {
    if (name.indexOf('@') >= 0 || Glob.isOne(name)) {
      return name.indexOf('/') >= 0 || name.indexOf(':') >= 0
          ? name
          : ScheduleSubject.disk(name).argument();
    }
    return varve.schedules().subject(name).argument();
  }

  private static @Nullable Keep keep(@Nullable String text) {
    try {
      return text == null ? null : Keep.parse(text);
    } catch (IllegalArgumentException e) {
      throw ApiException.usage(String.valueOf(e.getMessage()), "such as `keep` 5");
    }
  }

  private static boolean isOlder(FoundSnapshot snapshot, @Nullable Instant limit) {
    return limit == null || snapshot.view().created().isBefore(limit);
  }

  /// RFC 3339 has years of four digits. A time beyond them selects the same snapshots as the limit.
  private static @Nullable Instant forJson(@Nullable Instant time) {
    if (time == null) {
      return null;
    }
    return time.isBefore(EARLIEST) ? EARLIEST : time.isAfter(LATEST) ? LATEST : time;
  }

  private static @Nullable Instant olderThan(@Nullable String text, OperationContext context) {
    if (text == null) {
      return null;
    }
    try {
      return PointInTime.ago(text, context.clock().instant(), ZoneId.systemDefault());
    } catch (IllegalArgumentException e) {
      throw ApiException.usage(String.valueOf(e.getMessage()), "such as `olderThan` 30d");
    }
  }
}
