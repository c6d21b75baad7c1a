// SPDX-License-Identifier: Apache-2.0
package io.varve.image;

import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// An image cannot be used as requested. The message reads `file: structure at offset: what,
/// expected, found`; a refusal names its reason and its fix. The subclasses distinguish the cases
/// that a caller can handle.
public sealed class ImageException extends IOException
    permits CorruptImageException,
        WrongFormatException,
        UnsupportedImageException,
        ImageInUseException,
        BackingChainException,
        BitmapException,
        EncryptionException,
        UnreplayedWritesException,
        ReadOnlyImageException {
  private static final long serialVersionUID = 1L;

  /// Distinguishes the failures of one class that have different remedies.
  public enum Obstacle {
    MISSING_BACKING_FILE,
    /// The image refers to another file, and the caller permits none.
    REFERENCE_REFUSED,
    EXTERNAL_DATA_FILE,
    /// The log of a VHDX image must be replayed, and the image is read-only.
    UNREPLAYED_LOG,
    OTHER
  }

  private @Nullable String words;
  private Obstacle obstacle = Obstacle.OTHER;

  protected ImageException(String message) {
    super(message);
  }

  protected ImageException(String message, Throwable cause) {
    super(message, cause);
  }

  /// QEMU's message for this error, without the file name; null if QEMU has none or reports only an
  /// error number.
  public final @Nullable String words() {
    return words;
  }

  public final Obstacle obstacle() {
    return obstacle;
  }

  /// Attaches an obstacle to an exception, and returns the exception.
  public static <E extends ImageException> E because(Obstacle obstacle, E exception) {
    ImageException base = exception;
    base.obstacle = obstacle;
    return exception;
  }

  /// Attaches QEMU's message to an exception, and returns the exception.
  public static <E extends ImageException> E inWords(String words, E exception) {
    ImageException base = exception;
    base.words = words;
    return exception;
  }
}
