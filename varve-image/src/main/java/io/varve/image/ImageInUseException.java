// SPDX-License-Identifier: Apache-2.0
package io.varve.image;

import java.nio.file.Path;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// Another process, such as QEMU or Varve, holds a conflicting lock on the image.
public final class ImageInUseException extends ImageException {
  private static final long serialVersionUID = 1L;

  private final @Nullable String lock;

  private @Nullable String file;

  /// Computes the detailed message lazily; null once it has been called.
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

  /// Reports a failure to acquire an image lock.
  ///
  /// @param lock its name, see [#lock()]
  public static ImageInUseException lacking(String lock, String message) {
    return new ImageInUseException(lock, message);
  }

  /// Reports a failure to acquire an image lock, with a lazily computed message. Finding the lock's
  /// holder is slow, and many callers only probe the lock.
  ///
  /// @param lock its name, see [#lock()]
  /// @param message the fallback if `search` is unavailable, as after deserialization
  /// @param search computes the detailed message; called at most once, from any thread
  public static ImageInUseException lacking(String lock, String message, Supplier<String> search) {
    ImageInUseException exception = new ImageInUseException(lock, message);
    exception.search = search;
    return exception;
  }

  /// Like [#lacking(String, String, Supplier)], with [#file()].
  public static ImageInUseException lacking(
      Path file, String lock, String message, Supplier<String> search) {
    ImageInUseException exception = lacking(lock, message, search);
    exception.file = file.toString();
    return exception;
  }

  /// The file whose image lock could not be acquired, or null.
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

  /// QEMU's name for the lock that could not be acquired: `"write"` if another process forbids
  /// writing, `shared "write"` if another process writes and this one forbids that. Null if the
  /// conflict was not an image lock.
  public @Nullable String lock() {
    return lock;
  }
}
