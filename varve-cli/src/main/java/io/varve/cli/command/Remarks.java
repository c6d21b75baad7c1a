// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.engine.DiskAddress;
import io.varve.engine.Names;
import io.varve.engine.Schedules;
import io.varve.engine.model.PointInTime;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.SnapshotView;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// Descriptions of snapshots, and when they expire.
final class Remarks {
  private Remarks() {}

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

  static SnapshotRemark of(Session session, SnapshotView view) {
    return session
        .varve()
        .schedules()
        .remarks(DiskAddress.parseDisk(view.disk()))
        .getOrDefault(view.id(), SnapshotRemark.NONE);
  }

  static Shapes.Shape shape(SnapshotRemark remark) {
    return Shapes.shape()
        .with("description", remark.text().isEmpty() ? null : remark.text())
        .with("expires", remark.expires() == null ? null : remark.expires().toString())
        .with("scheduled", remark.scheduled());
  }

  static String line(Session session, FoundSnapshot snapshot) {
    List<String> parts = new ArrayList<>();
    if (!snapshot.remark().text().isEmpty()) {
      parts.add(snapshot.remark().text());
    }
    if (snapshot.hold() != null) {
      parts.add("held");
    }
    if (!snapshot.view().clones().isEmpty()) {
      parts.add("has clones");
    }
    if (snapshot.remark().expires() != null) {
      parts.add("expires " + session.time(snapshot.remark().expires()));
    }
    if (snapshot.remark().scheduled()) {
      parts.add("taken by a schedule");
    }
    return parts.isEmpty() ? "-" : String.join("; ", parts);
  }

  /// Changes what is noted of a snapshot.
  @Command(
      name = "set",
      description = {
        "Sets the description or the expiry time of a snapshot. The first 'varve upkeep' after",
        "that time deletes the snapshot, unless it is held or has clones.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve snapshot set shop@clean --description 'before the upgrade'",
        "  varve snapshot set shop@clean --expires never",
      })
  static final class Set extends Action {
    @Parameters(index = "0", paramLabel = "DISK@NAME")
    String snapshot = "";

    @Parameters(index = "1", arity = "0..1", hidden = true)
    @Nullable String name;

    @Mixin Given given = new Given();

    @Override
    void run(Session session) {
      if (given.isNone()) {
        throw new UsageException("nothing to set", "give --description or --expires");
      }
      given.check(session);
      DiskAddress address = SnapshotGroup.address(snapshot, name);
      given.note(session, List.of(address));
      SnapshotView view = session.varve().snapshots().show(address);
      SnapshotRemark remark = of(session, view);
      session.answer(
          Shapes.snapshot(view).with("remark", shape(remark)),
          "%s@%s: %s"
              .formatted(
                  view.disk(),
                  view.name(),
                  line(session, new FoundSnapshot(view, null, remark, null))));
    }
  }
}
