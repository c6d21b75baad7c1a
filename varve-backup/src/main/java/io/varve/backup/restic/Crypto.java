// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.ffi.crypto.Libcrypto;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// The process's instance of [Libcrypto], which is loaded on first use. Thread-safe.
final class Crypto {
  private static @Nullable Libcrypto library;

  private Crypto() {}

  /// @throws RefusedException if the host lacks it. Callers take an [IOException] for damage
  static synchronized Libcrypto library() {
    if (library == null) {
      try {
        library = Libcrypto.load();
      } catch (IOException e) {
        throw new RefusedException(
            ProblemCode.NOT_ALLOWED_HERE,
            "backups need OpenSSL 3 or 4: " + e.getMessage(),
            "Install libssl3 on Debian and Ubuntu, or openssl-libs on Fedora and RHEL.",
            e);
      }
    }
    return library;
  }
}
