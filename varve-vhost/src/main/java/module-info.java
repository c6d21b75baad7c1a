// SPDX-License-Identifier: Apache-2.0

/// A vhost-user-blk back end: serves a block device to a VM through shared memory.
@org.jspecify.annotations.NullMarked
// The server is built after it.
@SuppressWarnings("module")
module io.varve.vhost {
  requires static transitive org.jspecify;
  requires io.varve.ffi;
  requires transitive io.varve.image;

  exports io.varve.vhost to
      io.varve.server;
}
