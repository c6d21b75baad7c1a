// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.internal;

import io.varve.ffi.SystemCallException;

/// Decides whether to fall back to ordinary I/O after an optional system call has failed:
/// `fallocate`, a reflink, an in-kernel copy or `syncfs`.
///
/// Lack of support is reported in many ways: `ENOSYS` by old kernels, `EPERM` by seccomp filters,
/// `EOPNOTSUPP`, `ENOTTY`, `ENODEV` or `EINVAL` by file systems, `EBUSY` by devices in use, and
/// anything by network servers. So this class instead lists the errors that the fallback would also
/// hit.
public final class IoFallback {
  private IoFallback() {}

  /// True if the caller should read and write instead.
  public static boolean helpsAfter(SystemCallException e) {
    return switch (e.errno()) {
      case EIO, ENOMEM, EFBIG, ENOSPC, EDQUOT, EROFS, ESHUTDOWN, ETIMEDOUT, ESTALE, EREMOTEIO ->
          false;
      default -> true;
    };
  }
}
