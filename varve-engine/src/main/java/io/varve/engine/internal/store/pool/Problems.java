// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.BusyException;
import io.varve.engine.CancelledException;
import io.varve.engine.DamagedException;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogConflictException;
import io.varve.engine.catalog.CatalogException;
import io.varve.engine.vm.VmException;
import io.varve.image.BackingChainException;
import io.varve.image.CorruptImageException;
import io.varve.image.ImageException.Obstacle;
import io.varve.image.ImageInUseException;
import io.varve.image.ReadOnlyImageException;
import io.varve.image.UnreplayedWritesException;
import io.varve.image.UnsupportedImageException;
import io.varve.image.WrongFormatException;
import io.varve.image.storage.NoSpaceException;
import io.varve.image.storage.ReadOnlyStorageException;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.UncheckedIOException;
import java.nio.channels.ClosedByInterruptException;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.FileSystemException;
import java.nio.file.InvalidPathException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.concurrent.CancellationException;

/// Translates low-level exceptions into errors that name a cause and a fix.
public final class Problems {
  /// The fix for a host that CephFS has evicted.
  static final String REMOUNT =
      "Unmount the file system on that host with 'umount --lazy', and mount it again.";

  private Problems() {}

  /// The body of an engine call.
  @FunctionalInterface
  public interface Body<T> {
    T run() throws IOException;
  }

  /// Runs an engine call, and translates any exception into a [VarveException].
  public static <T> T guard(Body<T> body) {
    try {
      return EngineCall.run(body);
    } catch (IOException | RuntimeException e) {
      throw of(e);
    }
  }

  /// Like [#guard], for a call that reads many rows; see [EngineCall#withCachedRows].
  public static <T> T reading(Body<T> body) {
    return guard(() -> EngineCall.withCachedRows(body));
  }

  public static VarveException of(Exception e) {
    String message = messageOf(e);
    return switch (e) {
      case VarveException known -> known;
      case UncheckedIOException io when io.getCause() != null -> of(io.getCause());
      case DirectoryIteratorException io when io.getCause() != null -> of(io.getCause());
      case CancellationException _ ->
          new CancelledException(ProblemCode.CANCELLED, "cancelled on request", "", e);
      case CatalogConflictException _ ->
          new BusyException(
              ProblemCode.CONFLICT, message, "Another process changed it first. Try again.", e);
      case CatalogException _ ->
          new StoreException(
              ProblemCode.CATALOG,
              message,
              "Check the home directory (--home) and its free space. The files of the pools are not"
                  + " affected, and a rescan rebuilds the catalog from them.",
              e);
      case MalformedValueException _ ->
          new DamagedException(
              ProblemCode.CATALOG, message, "Rebuild the metadata: varve pool rescan POOL.", e);
      case IOException io -> ofIo(io, message);
      default -> internal(e);
    };
  }

  /// The cause of a failure in one sentence, for a job's row.
  public static String reason(Exception e) {
    return e instanceof JobWaitException ? messageOf(e) : of(e).reason();
  }

  private static VarveException internal(Exception e) {
    if (e instanceof IllegalArgumentException) {
      return new InvalidRequestException(ProblemCode.INVALID_REQUEST, messageOf(e), "", e);
    }
    return new StoreException(
        ProblemCode.IO_ERROR,
        "internal error: " + e,
        "This is a bug in Varve; please report it with the stack trace.",
        e);
  }

  /// A socket timeout is a subclass of InterruptedIOException, but is no interrupt.
  private static boolean isInterrupt(IOException e) {
    return e instanceof ClosedByInterruptException || e.getClass() == InterruptedIOException.class;
  }

  private static VarveException ofIo(IOException e, String message) {
    return switch (e) {
      case IOException io when isInterrupt(io) ->
          new CancelledException(
              ProblemCode.CANCELLED, "the calling thread was interrupted", "", e);
      case NoSpaceException _ ->
          new StoreException(
              ProblemCode.NO_SPACE,
              reason(message),
              "Free some space and try again. 'varve pool collect "
                  + poolOf(message)
                  + " --now' also frees what is kept to undo deletes and reverts.",
              e);
      case ImageInUseException _ ->
          new BusyException(
              ProblemCode.BUSY,
              reason(message),
              "Shut the VM down or stop the other program, then try again.",
              e);
      case UnreplayedWritesException _ ->
          new BusyException(
              ProblemCode.BUSY,
              reason(message),
              "Start varve serve on the host and as the user that served the disk. To discard the"
                  + " unflushed writes instead: varve detach --force DISK.",
              e);
      case VmException vm -> new RefusedException(ProblemCode.VM_REFUSED, message, vm.cure(), e);
      case ReadOnlyStorageException _ -> readOnly(e, message);
      case AccessDeniedException _ -> readOnly(e, message);
      case NoSuchFileException _ ->
          new DamagedException(
              ProblemCode.LAYER_MISSING,
              "file " + message.replaceFirst(": (open|look up): .*", "") + " is missing",
              lost(message),
              e);
      case BackingChainException chain ->
          chain.obstacle() == Obstacle.MISSING_BACKING_FILE
              ? new DamagedException(
                  ProblemCode.LAYER_MISSING,
                  // The library suggests a rebase, which is wrong for the layers of a pool.
                  message.replaceFirst("; restore it, or name.*", ""),
                  lost(message),
                  e)
              : new DamagedException(ProblemCode.FOREIGN_FILE, message, "", e);
      case CorruptImageException _ ->
          new DamagedException(
              ProblemCode.CORRUPT_IMAGE,
              message,
              "Check it with qemu-img check; restore it from a backup if it cannot be repaired.",
              e);
      case WrongFormatException _ ->
          new DamagedException(
              ProblemCode.WRONG_FORMAT,
              message,
              "Specify the image's actual format. If it is a layer of a pool, restore it from a"
                  + " backup.",
              e);
      case UnsupportedImageException _ ->
          new RefusedException(ProblemCode.UNSUPPORTED_IMAGE, message, "", e);
      case ReadOnlyImageException _ ->
          new RefusedException(
              ProblemCode.FROZEN,
              message,
              "Write to a disk or a clone; snapshots are read-only.",
              e);
      default ->
          message.contains("Read-only file system") || message.contains("EROFS")
              ? readOnly(e, message)
              : new StoreException(ProblemCode.IO_ERROR, message, cureOf(message), e);
    };
  }

  /// The fix for a system error that has no exception class of its own.
  private static String cureOf(String message) {
    if (message.contains("(EMFILE)")) {
      return "Let this program open more files: 'ulimit -n 4096', or LimitNOFILE= in its systemd"
          + " unit.";
    }
    // The JDK gives only the C library's text for it.
    if (message.contains("(ESHUTDOWN)") || message.contains("transport endpoint shutdown")) {
      return REMOUNT;
    }
    if (message.contains("(EFBIG)")) {
      return "Use a file system that supports larger files, such as ext4 or XFS.";
    }
    return message.contains("(EIO)")
        ? "The storage failed. Check the kernel log (dmesg), and copy what is still readable to"
            + " other storage."
        : "";
  }

  private static String lost(String message) {
    String pool = poolOf(message);
    return "Restore the file. If it is lost, run: varve doctor"
        + (pool.equals(PoolFile.UNKNOWN) ? "." : " " + pool + ".");
  }

  /// The pool of the file whose path starts the message.
  private static String poolOf(String message) {
    int end = message.indexOf(": ");
    try {
      return PoolFile.nameAround(Path.of(end < 0 ? message : message.substring(0, end)));
    } catch (InvalidPathException _) {
      return PoolFile.UNKNOWN;
    }
  }

  /// Drops the last sentence, which is the library's advice; the engine adds its own.
  private static String reason(String message) {
    int end = message.lastIndexOf(". ");
    return end < 0 ? message : message.substring(0, end);
  }

  private static StoreException readOnly(IOException e, String message) {
    return new StoreException(
        ProblemCode.READ_ONLY,
        "not writable: " + message,
        message.contains("EROFS") || message.contains("Read-only file system")
            ? "Mount the file system read-write, then try again."
            : "Make the directory and its files writable for the user that runs Varve.",
        e);
  }

  private static String messageOf(Exception e) {
    if (e instanceof FileSystemException file && file.getReason() == null) {
      return file.getFile() == null ? file.getClass().getSimpleName() : file.getFile();
    }
    String message = e.getMessage();
    return message == null ? e.getClass().getSimpleName() : message;
  }
}
