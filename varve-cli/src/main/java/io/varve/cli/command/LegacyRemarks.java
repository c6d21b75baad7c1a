// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.engine.DiskAddress;
import io.varve.engine.Names;
import io.varve.engine.Schedules;
import io.varve.engine.model.PointInTime;
import java.time.Instant;
import java.time.ZoneId;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/// Descriptions of snapshots, and when they expire.
final class LegacyRemarks {
  private LegacyRemarks() {}

  /// Options of commands that take a snapshot, or change what is noted of one.
  static final class Given {
    @Option(
        names = "--expires",
        paramLabel = "TIME",
        description = "let upkeep delete it after this time: 72h, 30d, 2026-12-31")
    @Nullable String expires;

    @Option(
        names = {"--description", "-m"},
        paramLabel = "TEXT",
        description = "a one-line description")
    @Nullable String text;

    boolean isNone() {
      return expires == null && text == null;
    }

    /// Null for never.
    private @Nullable Instant when(Session session) {
      if (expires == null || List.of("never", "none").contains(expires.toLowerCase(Locale.ROOT))) {
        return null;
      }
      try {
        return PointInTime.ahead(
            expires, session.terminal().clock().instant(), ZoneId.systemDefault());
      } catch (IllegalArgumentException e) {
        throw new UsageException(String.valueOf(e.getMessage()), "such as --expires 72h");
      }
    }

    /// Refuses what cannot be noted, before there is a snapshot.
    void check(Session session) {
      Instant when = when(session);
      if (when != null && !when.isAfter(session.terminal().clock().instant())) {
        throw new UsageException("'%s' is in the past".formatted(expires), "give a later time");
      }
      Names.checkText("description", text == null ? "" : text);
    }

    void note(Session session, List<DiskAddress> snapshots) {
      Schedules schedules = session.varve().schedules();
      for (DiskAddress snapshot : snapshots) {
        if (expires != null) {
          schedules.expire(snapshot, when(session));
        }
        if (text != null) {
          schedules.describe(snapshot, text);
        }
      }
    }
  }
}
