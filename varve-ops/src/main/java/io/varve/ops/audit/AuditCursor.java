// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.audit;

import io.varve.api.audit.AuditRecord;
import io.varve.api.audit.EventFeed;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/// Reads the audit log forwards through a filter. Not thread-safe.
final class AuditCursor implements EventFeed {
  private static final int BATCH = 128;

  private final AuditLog log;
  private final AuditFilter filter;

  /// The lowest ID that has not been read.
  private long from;

  private boolean gap;

  /// @param after 0 for the oldest record that is stored
  AuditCursor(AuditLog log, AuditFilter filter, long after) throws IOException {
    this.log = log;
    this.filter = filter;
    // An ID beyond the end is from a log that has been deleted, or lost its tail in a power
    // failure.
    this.gap = after >= log.end();
    this.from = gap ? log.end() : after <= 0 ? log.start() : after + 1;
  }

  /// Up to `limit` records with an ID below `before`.
  List<AuditRecord> next(long before, int limit) throws IOException {
    List<AuditRecord> records = new ArrayList<>();
    while (from < before) {
      gap |= from < log.start();
      AuditLog.Page page = log.read(from, BATCH);
      gap |= page.unreadable() > 0;
      for (AuditRecord record : page.records()) {
        if (record.id() >= before || records.size() == limit) {
          from = record.id();
          return records;
        }
        AuditRecord shown = filter.apply(record);
        if (shown != null) {
          records.add(shown);
        }
      }
      from = page.next();
      if (page.records().size() < BATCH) {
        break;
      }
    }
    return records;
  }

  @Override
  public List<AuditRecord> poll() throws IOException {
    return next(log.end(), BATCH);
  }

  @Override
  public long cursor() {
    return from - 1;
  }

  @Override
  public boolean takeGap() {
    boolean lost = gap;
    gap = false;
    return lost;
  }
}
