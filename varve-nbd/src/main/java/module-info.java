// SPDX-License-Identifier: Apache-2.0

/// The network block device protocol: a server that offers disks, and a client that reads and
/// writes them.
@org.jspecify.annotations.NullMarked
// The targets of the qualified exports are built after it.
@SuppressWarnings("module")
module io.varve.nbd {
  requires static transitive org.jspecify;
  requires transitive io.varve.image;
  requires jdk.net;
  requires org.bouncycastle.pkix;
  requires org.bouncycastle.provider;

  exports io.varve.nbd;
  exports io.varve.nbd.part to
      io.varve.img,
      io.varve.ops,
      io.varve.server;
  exports io.varve.nbd.tls to
      io.varve.server;
}
