// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.system;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Role;
import io.varve.api.system.Overview;
import io.varve.api.system.ShowOverview;
import io.varve.ops.Handler;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.audit.AuditLog;
import java.io.IOException;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// Shares overviews between callers who have the same rights and give a `maxAge`. Thread-safe.
///
/// Any audited request outdates them, also one of another process. The records of schedules do not:
/// an upkeep writes several for each VM, and ends with a record of its own.
final class OverviewCache implements Handler<ShowOverview, Overview> {
  private static final int MAX_SLOTS = 32;

  /// An overview is outdated if more records than this were written since its last use.
  private static final int MAX_RECORDS = 1024;

  private record Key(Role role, Set<String> pools, ShowOverview selection) {}

  /// @param started when its collection began
  /// @param auditPosition no earlier record outdates it
  private record Entry(
      Overview overview, List<String> warnings, Instant started, long auditPosition) {}

  /// Its monitor makes concurrent callers wait for one collection.
  private static final class Slot {
    private @Nullable Entry entry;
  }

  private final Handler<ShowOverview, Overview> collector;
  private final LinkedHashMap<Key, Slot> slots = new LinkedHashMap<>(16, 0.75f, true);

  OverviewCache(Handler<ShowOverview, Overview> collector) {
    this.collector = collector;
  }

  @Override
  public Overview handle(ShowOverview request, OperationContext context) throws IOException {
    Integer maxAge = request.maxAge();
    if (maxAge == null) {
      return collector.handle(request, context);
    }
    if (maxAge < 0) {
      throw ApiException.usage("`maxAge` must not be negative", null);
    }
    Instant oldest = context.clock().instant().minusSeconds(maxAge);
    Slot slot =
        slot(
            new Key(
                context.caller().role(),
                context.caller().pools(),
                new ShowOverview(
                    request.match(), request.noSpace(), request.limit(), request.offset(), null)));
    synchronized (slot) {
      Instant now = context.clock().instant();
      Entry known = slot.entry;
      slot.entry = null;
      long position;
      try {
        AuditLog audit = new AuditLog(context.home());
        position = audit.end();
        if (known != null
            && known.started.isAfter(oldest)
            && !known.started.isAfter(now)
            && known.auditPosition <= position
            && !hasRequests(audit, known.auditPosition)) {
          slot.entry = new Entry(known.overview, known.warnings, known.started, position);
          known.warnings.forEach(context::warn);
          return known.overview;
        }
      } catch (IOException e) {
        context.warn("the audit log cannot be read: " + Problems.of(e).detail());
        return collector.handle(request, context);
      }
      Overview overview = collector.handle(request, context);
      slot.entry = new Entry(overview, context.warnings(), now, position);
      return overview;
    }
  }

  private synchronized Slot slot(Key key) {
    Slot slot = slots.computeIfAbsent(key, _ -> new Slot());
    if (slots.size() > MAX_SLOTS) {
      slots.pollFirstEntry();
    }
    return slot;
  }

  private static boolean hasRequests(AuditLog audit, long from) throws IOException {
    AuditLog.Page page = audit.read(from, MAX_RECORDS);
    return page.unreadable() > 0
        || page.records().size() == MAX_RECORDS
        || page.records().stream().anyMatch(each -> each.channel() != Channel.SCHEDULE);
  }
}
