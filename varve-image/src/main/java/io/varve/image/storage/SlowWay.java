// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

import io.varve.ffi.SystemCallException;

/// What a failure means for a call that only saves work: holes and zeros by `fallocate`, shared
/// blocks, copies inside the kernel, one flush for many files. Reading and writing do the same.
///
/// Such a call is refused with many numbers. Old kernels answer `ENOSYS`, filters of containers
/// `EPERM`, file systems `EOPNOTSUPP`, `ENOTTY`, `ENODEV` or `EINVAL`, devices in use `EBUSY`,
/// servers what they like. So this names the errors that the slow way would meet as well.
final class SlowWay {
  private SlowWay() {}

  /// True if the caller should read and write instead.
  static boolean helpsAfter(SystemCallException e) {
    return switch (e.errno()) {
      case EIO, ENOMEM, EFBIG, ENOSPC, EDQUOT, EROFS, ESHUTDOWN, ETIMEDOUT, ESTALE, EREMOTEIO ->
          false;
      default -> true;
    };
  }
}
