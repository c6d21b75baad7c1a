// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.text.Table;
import io.varve.cli.text.Words;
import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.model.SpaceAccount;
import io.varve.engine.model.TreeNode;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// The space that each disk and snapshot holds, by address, as lists show it. What cannot be read
/// has no account.
final class Accounts {
  static final Accounts NONE = new Accounts(List.of());

  private final Map<String, SpaceAccount> byAddress = new HashMap<>();

  private Accounts(List<SpaceAccount> accounts) {
    accounts.forEach(account -> byAddress.put(account.address(), account));
  }

  static Accounts ofFamily(Session session, DiskAddress disk) {
    session.looking("reading the index of " + disk);
    try {
      return new Accounts(session.varve().space().family(disk));
    } catch (VarveException e) {
      warn(session, disk.toString(), e);
      return NONE;
    }
  }

  static Accounts ofDisks(Session session, Collection<String> pools) {
    Accounts all = new Accounts(List.of());
    for (String pool : pools) {
      session.looking("reading the indexes of pool " + pool);
      try {
        all.byAddress.putAll(new Accounts(session.varve().space().disks(pool).nodes()).byAddress);
      } catch (VarveException e) {
        warn(session, "pool " + pool, e);
      }
    }
    return all;
  }

  /// With whom it shares its data too; null where it cannot be told.
  static @Nullable SpaceAccount of(Session session, DiskAddress node) {
    session.looking("reading the index of " + node);
    try {
      return session.varve().space().show(node);
    } catch (VarveException e) {
      warn(session, node.toString(), e);
      return null;
    }
  }

  static void warn(Session session, String subject, VarveException cause) {
    EngineWarnings.print(
        session.terminal(), "the space of %s is unknown: %s".formatted(subject, cause.reason()));
  }

  @Nullable SpaceAccount of(String address) {
    return byAddress.get(address);
  }

  @Nullable SpaceAccount of(TreeNode node) {
    return of(node.name().isEmpty() ? node.disk() : node.disk() + "@" + node.name());
  }

  /// Lines of a table of facts.
  static void facts(Session session, Table facts, @Nullable SpaceAccount account) {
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
    Long freed = account.freedIfDeleted();
    facts.row("if deleted", freed == null ? "-" : SpaceText.back(session, freed));
  }

  static String freed(Session session, @Nullable SpaceAccount account) {
    Long freed = account == null ? null : account.freedIfDeleted();
    return freed == null ? "-" : session.size(freed);
  }

  static @Nullable Object shape(@Nullable SpaceAccount account) {
    return account == null
        ? null
        : Shapes.shape()
            .with("virtualBytes", account.virtualBytes())
            .with("referencedBytes", account.referencedBytes())
            .with("exclusiveBytes", account.exclusiveBytes())
            .with("sharedBytes", account.sharedBytes())
            .with("sharedWith", account.sharedWith())
            .with("indexBytes", account.indexBytes())
            .with("allocatedBytes", account.allocatedBytes())
            .with("freedIfDeletedBytes", account.freedIfDeleted());
  }
}
