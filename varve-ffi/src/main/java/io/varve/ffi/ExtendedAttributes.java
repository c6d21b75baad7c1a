// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi;

import io.varve.ffi.kernel.Kernel;
import java.nio.ByteBuffer;

/// Changes extended attributes in any namespace; the JDK reaches only `user`. Paths and names are
/// the file system's bytes. A symbolic link at the end of a path is not followed. Thread-safe.
public final class ExtendedAttributes {
  private static final int ENODATA = 61;

  private ExtendedAttributes() {}

  public static void set(byte[] path, byte[] name, byte[] value) throws SystemCallException {
    long start = put("lsetxattr", path, name, value);
    long nameAt = start + path.length + 1;
    long result = Kernel.lsetxattr(start, nameAt, nameAt + name.length + 1, value.length);
    if (result < 0) {
      throw new SystemCallException("lsetxattr", (int) -result);
    }
  }

  /// Does nothing if the file lacks the attribute, or its file system has no such attributes.
  public static void remove(byte[] path, byte[] name) throws SystemCallException {
    long start = put("lremovexattr", path, name, new byte[0]);
    long result = Kernel.lremovexattr(start, start + path.length + 1);
    if (result < 0 && result != -ENODATA && result != -Errno.EOPNOTSUPP.number()) {
      throw new SystemCallException("lremovexattr", (int) -result);
    }
  }

  /// Puts the arguments into this thread's transfer buffer, and returns its address.
  private static long put(String call, byte[] path, byte[] name, byte[] value)
      throws SystemCallException {
    long length = 2L + path.length + name.length + value.length;
    if (length > Scratch.TRANSFER_MAX) {
      throw new SystemCallException(call, Errno.EINVAL.number());
    }
    Scratch scratch = Scratch.get();
    ByteBuffer buffer = scratch.transfer((int) length).duplicate().clear();
    buffer.put(path).put((byte) 0).put(name).put((byte) 0).put(value);
    return scratch.transferAddress();
  }
}
