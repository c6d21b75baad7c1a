// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.auth;

import io.varve.api.Channel;
import io.varve.api.Permission;
import io.varve.api.Role;
import io.varve.api.audit.AuditRecord;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// Who makes a request.
///
/// @param name a user name, or the name of a token or a schedule
/// @param pools the names of the pools that the caller is limited to; empty for no limit
/// @param origin the name of the cluster host that forwarded the request; null if none did
public record Caller(
    String name, Role role, Set<String> pools, Channel channel, @Nullable String origin) {
  private static final String REPORTED = " (reported login: ";

  public Caller {
    pools = Set.copyOf(pools);
  }

  public Caller(String name, Role role, Set<String> pools, Channel channel) {
    this(name, role, pools, channel, null);
  }

  /// A caller who is limited only by the permissions of this process.
  public static Caller trusted(String name, Channel channel) {
    return new Caller(name, Role.ADMIN, Set.of(), channel);
  }

  /// Adds the login that a client such as Cockpit claims to act for. It grants nothing. As part of
  /// the name, it also reaches holds and the other hosts of a cluster.
  public Caller reporting(String login) {
    return new Caller(name + REPORTED + login + ")", role, pools, channel, origin);
  }

  /// True if `wanted` is a caller's whole name, or the user or the reported login in it.
  public static boolean nameMatches(String name, String wanted) {
    return name.equals(wanted)
        || name.startsWith(wanted + REPORTED)
        || name.endsWith(REPORTED + wanted + ")");
  }

  public boolean hasToken() {
    return channel == Channel.NETWORK;
  }

  public boolean isLimitedToPools() {
    return !pools.isEmpty();
  }

  public boolean sees(String pool) {
    return pools.isEmpty() || pools.contains(pool);
  }

  /// A caller who is limited to pools sees the records that affect only its pools, and its own that
  /// affect none.
  public boolean sees(AuditRecord record) {
    return !isLimitedToPools()
        || (record.pools().isEmpty() ? isActorOf(record) : pools.containsAll(record.pools()));
  }

  public boolean isActorOf(AuditRecord record) {
    return is(record.actor(), record.channel());
  }

  public boolean is(String actor, Channel via) {
    return via == channel && actor.equals(name);
  }

  /// A request or an error may name files inside a guest, quote a guest, or name another pool.
  public boolean readsTextsOf(String actor, Channel via) {
    return has(Permission.READ_DATA) && (!isLimitedToPools() || is(actor, via));
  }

  /// A caller who is limited to pools never administers: a host path would reach other pools.
  public boolean has(Permission permission) {
    return role.compareTo(permission.role()) >= 0
        && !(permission == Permission.ADMINISTER && isLimitedToPools());
  }
}
