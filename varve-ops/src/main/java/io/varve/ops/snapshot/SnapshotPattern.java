// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleSubject.Kind;
import io.varve.ops.Glob;
import java.util.List;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Names of many snapshots at once: `[POOL/]DISK[@NAME]` each part a [Glob]. `pool:`, `disk:` or
/// `vm:` before it tells what is meant; without that a word alone is any of these.
final class SnapshotPattern {
  private final @Nullable Kind kind;
  private final @Nullable Pattern pool;
  private final Pattern name;
  private final @Nullable Pattern snapshot;

  SnapshotPattern(String text) {
    int colon = text.indexOf(':');
    this.kind = ScheduleSubject.parse(text).map(ScheduleSubject::kind).orElse(null);
    int at = text.indexOf('@', colon + 1);
    String where = text.substring(colon + 1, at < 0 ? text.length() : at);
    int slash = where.indexOf('/');
    this.pool = slash < 0 ? null : Glob.of(where.substring(0, slash));
    this.name = Glob.of(slash == where.length() - 1 ? "*" : where.substring(slash + 1));
    this.snapshot = at < 0 ? null : Glob.of(text.substring(at + 1));
  }

  /// @param vms that the disk belongs to
  boolean matches(String inPool, String disk, String named, List<String> vms) {
    if (snapshot != null && !snapshot.matcher(named).matches()) {
      return false;
    }
    if (pool != null) {
      return pool.matcher(inPool).matches() && name.matcher(disk).matches();
    }
    boolean ofVm = vms.stream().anyMatch(vm -> name.matcher(vm).matches());
    return switch (kind) {
      case POOL -> name.matcher(inPool).matches();
      case DISK -> name.matcher(disk).matches();
      case VM -> ofVm;
      case null ->
          name.matcher(disk).matches()
              || ofVm
              || snapshot == null && name.matcher(inPool).matches();
    };
  }
}
