// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

import io.varve.ffi.FileLocks;
import io.varve.ffi.SystemCallException;
import io.varve.image.ImageInUseException;
import io.varve.image.storage.LockMode.Permission;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Path;

/// QEMU's image locks: every lock is shared and one byte long, and says what its holder does (100 +
/// permission) or denies to others (200 + permission). To come in, a program takes its own locks
/// first, then looks whether those of others contradict. Two programs that come at once may both
/// see each other and both give up; never do both get in.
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

  /// Takes the locks of `mode`, all or none.
  ///
  /// @throws ImageInUseException if another opener is in the way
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
        if (locks.heldElsewhere(unshared.hasByte(), 1)) {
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

  /// Goes over to the locks of `mode`. Those that the two have in common are held throughout.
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

  /// True if another process reads the image, which this one does.
  boolean readElsewhere() throws IOException {
    try {
      return !OwnReaders.alone(file, locks);
    } catch (SystemCallException e) {
      throw noLocks(e);
    }
  }

  /// True if another opener does this, in whatever process.
  boolean doneElsewhere(Permission permission) throws IOException {
    try {
      return locks.heldElsewhere(permission.hasByte(), 1);
    } catch (SystemCallException e) {
      throw noLocks(e);
    }
  }

  /// Before the file is closed, which drops all of its locks.
  void closing() {
    try {
      OwnReaders.leave(file, locks);
    } catch (IOException _) {
      // The close drops this one too.
    }
  }

  private ImageInUseException inUse(String lock, String how) throws IOException {
    // Our own locks must go before anybody looks for the holder.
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
