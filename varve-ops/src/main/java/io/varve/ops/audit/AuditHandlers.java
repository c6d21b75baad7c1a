// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.audit;

import io.varve.api.ApiException;
import io.varve.api.audit.AuditOperations;
import io.varve.api.audit.AuditPage;
import io.varve.api.audit.AuditRecord;
import io.varve.api.audit.EventFeed;
import io.varve.api.audit.FollowEvents;
import io.varve.api.audit.ReadAudit;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/// The handlers of [AuditOperations].
public final class AuditHandlers {
  private static final int DEFAULT_LIMIT = 100;
  private static final int MAX_LIMIT = 1000;

  private AuditHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(AuditOperations.READ, AuditHandlers::read);
    handlers.add(AuditOperations.FOLLOW, AuditHandlers::follow);
  }

  private static EventFeed follow(FollowEvents request, OperationContext context)
      throws IOException {
    AuditLog log = new AuditLog(context.home());
    long after = request.after() == null ? log.end() - 1 : request.after();
    ReadAudit selection = new ReadAudit(null, null, null, request.pool(), null, null, null, false);
    return new AuditCursor(log, new AuditFilter(context.caller(), selection), after);
  }

  private static AuditPage read(ReadAudit request, OperationContext context) throws IOException {
    int limit = Objects.requireNonNullElse(request.limit(), DEFAULT_LIMIT);
    if (limit < 1 || limit > MAX_LIMIT) {
      throw ApiException.usage("`limit` must be from 1 to " + MAX_LIMIT, null);
    }
    AuditLog log = new AuditLog(context.home());
    AuditFilter filter = new AuditFilter(context.caller(), request);
    long before = Math.min(log.end(), Objects.requireNonNullElse(request.before(), Long.MAX_VALUE));
    if (request.after() == null) {
      return new AuditPage(newest(log, filter, before, limit, context), Math.max(0, before - 1));
    }
    AuditCursor cursor = new AuditCursor(log, filter, request.after());
    List<AuditRecord> records = read(cursor, before, limit, context);
    return new AuditPage(records, cursor.cursor());
  }

  /// The log can only be read forwards, so this reads windows of its bytes from the end.
  private static List<AuditRecord> newest(
      AuditLog log, AuditFilter filter, long before, int limit, OperationContext context)
      throws IOException {
    List<AuditRecord> records = new ArrayList<>();
    long start = log.start();
    long window = 64 << 10;
    for (long end = before; end > start && records.size() < limit; end -= window) {
      AuditCursor cursor = new AuditCursor(log, filter, Math.max(start, end - window) - 1);
      records.addAll(0, read(cursor, end, Integer.MAX_VALUE, context));
    }
    return List.copyOf(records.subList(Math.max(0, records.size() - limit), records.size()));
  }

  private static List<AuditRecord> read(
      AuditCursor cursor, long before, int limit, OperationContext context) throws IOException {
    List<AuditRecord> records = cursor.next(before, limit);
    if (cursor.takeGap()) {
      context.warn("some audit records are missing: they were deleted or are damaged");
    }
    return records;
  }
}
