// SPDX-License-Identifier: Apache-2.0

/// The system calls of Linux, and the C libraries of others: the one module with restricted
/// methods.
@org.jspecify.annotations.NullMarked
// The modules that these exports name are built after it.
@SuppressWarnings("module")
module io.varve.ffi {
  requires static transitive org.jspecify;

  exports io.varve.ffi to
      io.varve.engine,
      io.varve.image,
      io.varve.img,
      io.varve.nbd,
      io.varve.ops,
      io.varve.server,
      io.varve.vm;
  exports io.varve.ffi.aio to
      io.varve.vhost,
      io.varve.image;
  exports io.varve.ffi.crypto to
      io.varve.backup;
  exports io.varve.ffi.internal to
      io.varve.engine,
      io.varve.image;
  exports io.varve.ffi.ipc to
      io.varve.vhost,
      io.varve.vm;
  exports io.varve.ffi.libvirt to
      io.varve.vm;
  exports io.varve.ffi.socket to
      io.varve.img,
      io.varve.nbd,
      io.varve.server,
      io.varve.vm;
}
