// SPDX-License-Identifier: Apache-2.0
package io.varve.image;

import java.nio.file.Path;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// Another process (a QEMU, another Varve) holds the image in a way that excludes this use.
public final class ImageInUseException extends ImageException {
  private static final long serialVersionUID = 1L;

  private final @Nullable String lock;

  private @Nullable String file;

  /// Finds the whole message; null once it has.
  private transient @Nullable Supplier<String> search;

  private @Nullable String found;

  public ImageInUseException(String message) {
    super(message);
    this.lock = null;
  }

  public ImageInUseException(String message, Throwable cause) {
    super(message, cause);
    this.lock = null;
  }

  private ImageInUseException(@Nullable String lock, String message) {
    super(message);
    this.lock = lock;
  }

  /// An image lock could not be had.
  ///
  /// @param lock its name, see [#lock()]
  public static ImageInUseException lacking(String lock, String message) {
    return new ImageInUseException(lock, message);
  }

  /// An image lock could not be had. Many callers only ask whether it can, so that what costs time
  /// is left until the message is read.
  ///
  /// @param lock its name, see [#lock()]
  /// @param message in case that `search` cannot be asked any more
  /// @param search finds the message, once; any thread
  public static ImageInUseException lacking(String lock, String message, Supplier<String> search) {
    ImageInUseException exception = new ImageInUseException(lock, message);
    exception.search = search;
    return exception;
  }

  /// As [#lacking(String, String, Supplier)], with [#file()].
  public static ImageInUseException lacking(
      Path file, String lock, String message, Supplier<String> search) {
    ImageInUseException exception = lacking(lock, message, search);
    exception.file = file.toString();
    return exception;
  }

  /// The file whose image lock could not be had, or null.
  public @Nullable Path file() {
    return file == null ? null : Path.of(file);
  }

  @Override
  public synchronized @Nullable String getMessage() {
    if (search != null) {
      found = search.get();
      search = null;
    }
    return found != null ? found : super.getMessage();
  }

  /// The lock that could not be had, as QEMU names it: `"write"` where another does not let us
  /// write, `shared "write"` where another writes and we do not allow that. Null where no image
  /// lock was in the way.
  public @Nullable String lock() {
    return lock;
  }
}
