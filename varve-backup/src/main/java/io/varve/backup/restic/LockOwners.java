// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/// Recognizes the shared locks and holds that Varve has left behind on this host. A mistake about a
/// lock costs no data, because a holder confirms its lock before it writes an index or a snapshot.
/// Thread-safe.
public final class LockOwners {
  /// What this process can prove about the owner of a lock or a hold.
  public enum Liveness {
    ALIVE,
    ENDED,
    UNKNOWN
  }

  /// The age at which restic considers any lock stale.
  private static final Duration STALE = Duration.ofMinutes(30);

  private static final String SCOPE = "varve-scope";
  private static final String HOLDER = "varve-holder";

  /// Process ids are comparable within one boot and PID namespace, and visible to one user.
  private static final String OWN_SCOPE = scope();

  private static final Set<String> HOLDERS = ConcurrentHashMap.newKeySet();

  private LockOwners() {}

  private static String scope() {
    try {
      return String.join(
          " ",
          Files.readString(Path.of("/proc/sys/kernel/random/boot_id")).strip(),
          Files.readSymbolicLink(Path.of("/proc/self/ns/pid")).toString(),
          System.getProperty("user.name"));
    } catch (IOException _) {
      // The locks of other processes are then removed only when they are stale.
      return UUID.randomUUID().toString();
    }
  }

  /// Returns the id of a new holder in this process.
  public static String register() {
    String holder = UUID.randomUUID().toString();
    HOLDERS.add(holder);
    return holder;
  }

  public static void unregister(String holder) {
    HOLDERS.remove(holder);
  }

  /// The fields of a lock that identify its owner.
  public static ObjectNode describe(String host, String holder) {
    return Json.object()
        .put("hostname", host)
        .put("username", "varve")
        .put("pid", ProcessHandle.current().pid())
        .put(SCOPE, OWN_SCOPE)
        .put(HOLDER, holder);
  }

  /// @throws IllegalArgumentException if a lock of this host is not valid
  static boolean isAbandoned(JsonNode lock, String host, Instant now) {
    if (!host.equals(lock.path("hostname").stringValue(null))
        || !"varve".equals(lock.path("username").stringValue(null))) {
      return false;
    }
    return switch (liveness(lock, host)) {
      case ALIVE -> false;
      case ENDED -> true;
      case UNKNOWN -> Json.time(lock, "time").isBefore(now.minus(STALE));
    };
  }

  /// Another process with the owner's id proves nothing, because ids are reused.
  ///
  /// @param owner from [#describe]
  public static Liveness liveness(JsonNode owner, String host) {
    long pid = owner.path("pid").asLong(0);
    if (pid <= 0
        || !host.equals(owner.path("hostname").stringValue(null))
        || !OWN_SCOPE.equals(owner.path(SCOPE).stringValue(null))) {
      return Liveness.UNKNOWN;
    }
    if (pid == ProcessHandle.current().pid()) {
      return HOLDERS.contains(owner.path(HOLDER).asString("")) ? Liveness.ALIVE : Liveness.ENDED;
    }
    return ProcessHandle.of(pid).isEmpty() ? Liveness.ENDED : Liveness.UNKNOWN;
  }
}
