// SPDX-License-Identifier: Apache-2.0

/// The network block device protocol: a server that offers disks, and a client that reads and
/// writes them.
@org.jspecify.annotations.NullMarked
// The modules that get `part` are built after it.
@SuppressWarnings("module")
module io.varve.nbd {
  requires static transitive org.jspecify;
  requires transitive io.varve.image;
  requires jdk.net;

  exports io.varve.nbd;
  exports io.varve.nbd.part to
      io.varve.img,
      io.varve.ops,
      io.varve.server;
}
