// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.util.regex.Pattern;

/// What an event or a failure is about. Users, hooks and stored records get its [#toString].
public record EventSubject(Kind kind, String name) {
  private static final Pattern DISK_ADDRESS = Pattern.compile("[^\\s:/@]+/[^\\s:/@]+");

  /// The type of the subject.
  public enum Kind {
    /// For the boot test of a replica or backup, the name includes its source.
    VM("VM "),
    /// A libvirt domain, which need not be registered as a VM.
    DOMAIN("domain "),
    /// The name is its address.
    DISK(""),
    /// A pool, a destination, or a part of Varve such as `hooks`.
    OTHER("");

    private final String prefix;

    Kind(String prefix) {
      this.prefix = prefix;
    }
  }

  public static EventSubject vm(String name) {
    return new EventSubject(Kind.VM, name);
  }

  public static EventSubject domain(String name) {
    return new EventSubject(Kind.DOMAIN, name);
  }

  /// @param name the address of a disk, or the name of anything but a VM or domain
  public static EventSubject of(String name) {
    return new EventSubject(DISK_ADDRESS.matcher(name).matches() ? Kind.DISK : Kind.OTHER, name);
  }

  public static EventSubject of(ScheduleSubject subject) {
    return subject.kind() == ScheduleSubject.Kind.VM ? vm(subject.name()) : of(subject.name());
  }

  /// Decodes a stored subject, or one such as `vm:web` or `pool:main`. Earlier releases also stored
  /// `vm web`, `disk main/web` and `pool main`.
  public static EventSubject parse(String text) {
    if (text.startsWith(Kind.DOMAIN.prefix)) {
      return domain(text.substring(Kind.DOMAIN.prefix.length()));
    }
    return ScheduleSubject.parse(text)
        .or(() -> ScheduleSubject.parse(text.replaceFirst(" ", ":")))
        .map(EventSubject::of)
        .orElseGet(() -> of(text));
  }

  public boolean isVm() {
    return kind == Kind.VM;
  }

  @Override
  public String toString() {
    return kind.prefix + name;
  }
}
