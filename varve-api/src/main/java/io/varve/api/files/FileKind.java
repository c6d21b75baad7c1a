// SPDX-License-Identifier: Apache-2.0
package io.varve.api.files;

import io.varve.api.Doc;

@Doc("The type of a directory entry.")
public enum FileKind {
  /// A regular file.
  FILE,
  /// A directory.
  FOLDER,
  /// A symbolic link.
  LINK,
  /// A named pipe.
  FIFO,
  /// A socket.
  SOCKET,
  /// A block or character device.
  DEVICE
}
