// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.file;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// What the directory of a pool or a repository contains now. Drives that take turns at one mount
/// point share that directory, and differ by the identity of their pool or repository.
///
/// @param other the name of the pool or repository that is there instead; null unless it is known
public record Presence(Path path, Presence.State state, @Nullable String other) {

  /// The content of the directory.
  public enum State {
    /// It is the expected one. That includes one that is damaged or unreadable.
    PRESENT,
    /// Its file system hangs. It counts as present, so that no absence excuses it.
    HUNG,
    /// Nothing is there.
    ABSENT,
    /// Another one of this home is there.
    OTHER,
    /// One that this home has not added is there.
    UNKNOWN,
    /// A drive is mounted there, and has none.
    BLANK
  }

  public static Presence of(Path path, State state) {
    return new Presence(path, state, null);
  }

  /// For a directory that is missing or empty.
  public static Presence vacant(Path path) {
    return of(path, MountPoints.isTopOfDrive(path) ? State.BLANK : State.ABSENT);
  }

  public boolean isPresent() {
    return state == State.PRESENT || state == State.HUNG;
  }

  /// True if a drive is connected that could be added.
  public boolean isUnknownDrive() {
    return state == State.UNKNOWN || state == State.BLANK;
  }

  /// @param noun `pool` or `repository`
  public String describe(String noun) {
    return switch (state) {
      case PRESENT -> "its drive is connected";
      case HUNG -> "%s does not respond: its file system hangs".formatted(path);
      case ABSENT -> "%s has no %s, so its drive is not mounted".formatted(path, noun);
      case OTHER -> "another drive is at %s, with %s '%s'".formatted(path, noun, other);
      case UNKNOWN -> "an unknown drive is at %s, with another %s".formatted(path, noun);
      case BLANK -> "an unknown drive is at %s, without a %s".formatted(path, noun);
    };
  }
}
