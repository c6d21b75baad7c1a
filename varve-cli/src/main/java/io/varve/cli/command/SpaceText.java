// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.disk.Account;
import io.varve.api.disk.Disk;
import io.varve.api.disk.DiskCopy;
import io.varve.api.disk.LayerSpace;
import io.varve.cli.text.Table;
import io.varve.cli.text.Words;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Space in words: the two parts of a layer (the data that it holds and the index that says where),
/// and what the store gets back. That may be less than nothing: a merge gives the file that stays
/// whole clusters where the one that goes had holes in them.
final class SpaceText {
  private SpaceText() {}

  static String freed(Session session, long bytes) {
    return bytes < 0 ? session.size(-bytes) + " more used" : session.size(bytes) + " freed";
  }

  /// For a preview; follows "would".
  static String free(Session session, long bytes) {
    return bytes < 0 ? "use " + session.size(-bytes) + " more" : "free " + session.size(bytes);
  }

  /// @param held the space that processes still have open, or null if that is unknown
  static String freed(Session session, long bytes, @Nullable Long held) {
    if (held == null) {
      return freed(session, bytes) + (bytes > 0 ? " unless a hidden process has it open" : "");
    }
    return freed(session, bytes) + (held > 0 ? ", " + session.size(held) + " still held open" : "");
  }

  static String back(Session session, long bytes) {
    return bytes < 0
        ? session.size(-bytes) + " more used on the file system"
        : session.size(bytes) + " returned to the file system";
  }

  static String line(Session session, LayerSpace space) {
    return "%s data, %s index; %s on the host"
        .formatted(
            session.size(space.dataBytes()),
            session.size(space.indexBytes()),
            session.size(space.allocatedBytes()));
  }

  static String orDash(Session session, @Nullable Long bytes) {
    return bytes == null ? "-" : session.size(bytes);
  }

  /// The cells REFERENCED, EXCLUSIVE and IF DELETED.
  static List<String> cells(Session session, @Nullable Account account) {
    return account == null
        ? List.of("-", "-", "-")
        : List.of(
            session.size(account.referencedBytes()),
            session.size(account.exclusiveBytes()),
            orDash(session, account.freedIfDeletedBytes()));
  }

  /// Adds an account to a table of facts.
  static void facts(Session session, Table facts, @Nullable Account account) {
    if (account == null) {
      return;
    }
    facts.row(
        "reads",
        "%s of data: %s that nothing else reads, %s shared"
            .formatted(
                session.size(account.referencedBytes()),
                session.size(account.exclusiveBytes()),
                session.size(account.sharedBytes())));
    List<String> with = account.sharedWith();
    if (with != null && !with.isEmpty()) {
      facts.row("shares with", Words.names(with));
    }
    Long freed = account.freedIfDeletedBytes();
    facts.row("if deleted", freed == null ? "-" : back(session, freed));
  }

  static String copied(Session session, List<DiskCopy> copies) {
    return "%s copied, %s shared, %s skipped as empty"
        .formatted(
            session.size(copies.stream().mapToLong(DiskCopy::copiedBytes).sum()),
            session.size(copies.stream().mapToLong(DiskCopy::sharedBytes).sum()),
            session.size(copies.stream().mapToLong(DiskCopy::skippedBytes).sum()));
  }

  static String newDisk(Session session, Disk disk) {
    return "disk %s: %s, %s on the host"
        .formatted(
            disk.address(), session.size(disk.size()), session.size(disk.space().allocatedBytes()));
  }
}
