// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

import io.varve.ffi.FileLocks;
import io.varve.ffi.SystemCallException;
import io.varve.image.ImageInUseException;
import io.varve.image.storage.LockMode.Permission;
import io.varve.image.storage.internal.FileErrors;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Path;

/// Implements QEMU's image locking. Each lock is a shared one-byte lock that declares a permission
/// that its holder uses (byte 100 + permission) or denies to others (byte 200 + permission). An
/// opener first takes its own locks, and then checks for conflicting ones. Two conflicting openers
/// that race may both fail, but can never both succeed.
final class ImageLocks {
  private static final long FIRST_BYTE = 100;
  private static final long BYTES = 105;

  /// Outside QEMU's ranges, and never locked exclusively.
  private static final long MARKER_BYTE = 300;

  private final String name;
  private final FileKey file;
  private final FileLocks locks;

  ImageLocks(String name, FileKey file, FileLocks locks) {
    this.name = name;
    this.file = file;
    this.locks = locks;
  }

  /// Acquires the locks of `mode`. On a conflict, releases all of them.
  ///
  /// @throws ImageInUseException if another opener holds a conflicting lock
  void acquire(LockMode mode) throws IOException {
    if (mode == LockMode.NONE) {
      return;
    }
    try {
      for (Permission needed : mode.needed()) {
        announce(needed.hasByte(), needed);
      }
      for (Permission unshared : mode.unshared()) {
        announce(unshared.unsharedByte(), unshared);
      }
      for (Permission needed : mode.needed()) {
        if (locks.heldElsewhere(needed.unsharedByte(), 1)) {
          throw inUse("\"" + needed.qemuName() + "\"", "it is locked against " + needed.doing());
        }
      }
      for (Permission unshared : mode.unshared()) {
        if (isHeld(unshared)) {
          throw inUse(
              "shared \"" + unshared.qemuName() + "\"",
              "it is already open for " + unshared.doing());
        }
      }
    } catch (SystemCallException e) {
      throw noLocks(e);
    }
  }

  void mark() throws IOException {
    try {
      if (!locks.tryShared(MARKER_BYTE, 1)) {
        throw inUse("\"write\"", "it is locked against writing");
      }
    } catch (SystemCallException e) {
      throw noLocks(e);
    }
  }

  private void announce(long at, Permission permission) throws IOException {
    boolean reads = at == Permission.READ.hasByte();
    if (reads ? !OwnReaders.join(file, locks) : !locks.tryShared(at, 1)) {
      throw inUse(
          "\"" + permission.qemuName() + "\"", "it is locked against " + permission.doing());
    }
  }

  /// Downgrades to `mode`. The locks that both modes need are held throughout.
  void lower(LockMode mode) throws IOException {
    try {
      for (Permission permission : Permission.values()) {
        if (permission != Permission.READ && !mode.needed().contains(permission)) {
          locks.unlock(permission.hasByte(), 1);
        }
        if (!mode.unshared().contains(permission)) {
          locks.unlock(permission.unsharedByte(), 1);
        }
      }
    } catch (SystemCallException e) {
      throw noLocks(e);
    }
    acquire(mode);
  }

  /// True if another process reads the image. This descriptor must hold the read lock.
  boolean readElsewhere() throws IOException {
    try {
      return !OwnReaders.alone(file, locks);
    } catch (SystemCallException e) {
      throw noLocks(e);
    }
  }

  /// True if another opener, in any process, holds this permission.
  boolean doneElsewhere(Permission permission) throws IOException {
    try {
      return isHeld(permission);
    } catch (SystemCallException e) {
      throw noLocks(e);
    }
  }

  private boolean isHeld(Permission permission) throws IOException {
    return permission == Permission.READ
        ? locks.heldByAnyReader(permission.hasByte(), 1)
        : locks.heldElsewhere(permission.hasByte(), 1);
  }

  /// Must be called before the file is closed, which drops all its locks.
  void closing() {
    try {
      OwnReaders.leave(file, locks);
    } catch (IOException _) {
      // The close drops this one too.
    }
  }

  private ImageInUseException inUse(String lock, String how) throws IOException {
    // Release our locks first, so that the search for the holder does not find us.
    locks.unlock(FIRST_BYTE, BYTES);
    return ImageInUseException.lacking(
        Path.of(name), lock, message(how, ""), () -> message(how, LockHolders.describe(file)));
  }

  private String message(String how, String holders) {
    return name
        + ": image is in use: "
        + how
        + (holders.isEmpty()
            ? ". Is another process (QEMU, another varve) using it?"
            : ". It is held by " + holders + ".")
        + " Stop the VM or wait for the process that holds it, then try again";
  }

  private IOException noLocks(SystemCallException e) {
    switch (e.errno()) {
      case ENOLCK, EINVAL, EOPNOTSUPP, ENOSYS, ENOTTY, EPERM -> {}
      default -> {
        return FileErrors.of(name, "image lock", e);
      }
    }
    FileSystemException refusal =
        new FileSystemException(
            name,
            null,
            "image lock: the file system has no open-file-description locks: "
                + e.reason()
                + ". Keep the image on a file system that has them, or open it without locks where"
                + " nothing else can use it");
    refusal.initCause(e);
    return refusal;
  }
}
