// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.internal;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ffi.Errno;
import io.varve.ffi.SystemCallException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class IoFallbackTest {
  /// NFS, CIFS, FUSE, ZFS, old kernels, and the filters of containers.
  @ParameterizedTest
  @EnumSource(
      names = {
        "EPERM",
        "ENOENT",
        "EBADF",
        "EACCES",
        "EBUSY",
        "EXDEV",
        "ENODEV",
        "EINVAL",
        "ENOTTY",
        "ETXTBSY",
        "ENOSYS",
        "EOPNOTSUPP"
      })
  void isTakenWhereTheShortOneIsRefused(Errno errno) {
    assertThat(IoFallback.helpsAfter(failure(errno.number()))).isTrue();
  }

  /// ENOTSUPP, which only the kernel should see, gets out of NFS.
  @Test
  void isTakenAfterANumberWithoutAName() {
    assertThat(IoFallback.helpsAfter(failure(524))).isTrue();
  }

  @ParameterizedTest
  @EnumSource(names = {"EIO", "ENOSPC", "EDQUOT", "EFBIG", "ESTALE"})
  void meetsAFullOrBrokenStoreAsWell(Errno errno) {
    assertThat(IoFallback.helpsAfter(failure(errno.number()))).isFalse();
  }

  private static SystemCallException failure(int number) {
    return new SystemCallException("fallocate", number);
  }
}
