// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.util.Locale;
import java.util.Optional;

/// The pool, disk or VM that a schedule applies to.
///
/// @param name the name of the pool or VM, or the disk's address `pool/disk`
public record ScheduleSubject(Kind kind, String name) {
  /// The type of the subject.
  public enum Kind {
    /// All disks of the pool that have no schedule of their own.
    POOL,
    DISK,
    /// All disks of the VM, atomically.
    VM
  }

  public static ScheduleSubject pool(String name) {
    return new ScheduleSubject(Kind.POOL, name);
  }

  public static ScheduleSubject disk(String address) {
    return new ScheduleSubject(Kind.DISK, address);
  }

  public static ScheduleSubject vm(String name) {
    return new ScheduleSubject(Kind.VM, name);
  }

  /// Parses `pool:NAME`, `disk:NAME` or `vm:NAME`, ignoring the case of the prefix. The name is not
  /// checked. Empty if the text has none of these prefixes.
  public static Optional<ScheduleSubject> parse(String text) {
    for (Kind kind : Kind.values()) {
      String prefix = prefix(kind);
      if (text.regionMatches(true, 0, prefix, 0, prefix.length())) {
        return Optional.of(new ScheduleSubject(kind, text.substring(prefix.length())));
      }
    }
    return Optional.empty();
  }

  /// The name in a text that [#parse] accepts; empty unless the subject is of this kind.
  public static Optional<String> nameOf(Kind kind, String text) {
    return parse(text).filter(subject -> subject.kind == kind).map(ScheduleSubject::name);
  }

  /// The form for commands and requests, such as `vm:web`.
  public String argument() {
    return prefix(kind) + name;
  }

  private static String prefix(Kind kind) {
    return kind.name().toLowerCase(Locale.ROOT) + ":";
  }

  @Override
  public String toString() {
    return kind.name().toLowerCase(Locale.ROOT).replace("vm", "VM") + " " + name;
  }
}
