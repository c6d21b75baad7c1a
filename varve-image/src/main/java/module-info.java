// SPDX-License-Identifier: Apache-2.0

/// Images: qcow2 and raw layers, chains of them, and the operations on them.
@org.jspecify.annotations.NullMarked
// The targets of the qualified exports are built after this module.
@SuppressWarnings("module")
module io.varve.image {
  requires static transitive org.jspecify;
  requires transitive io.varve.ffi;
  requires com.github.luben.zstd_jni;
  requires java.xml;
  requires static org.bouncycastle.provider;

  exports io.varve.image;
  exports io.varve.image.chain;
  exports io.varve.image.diff;
  exports io.varve.image.op;
  exports io.varve.image.qcow2;
  exports io.varve.image.qcow2.bitmap;
  exports io.varve.image.raw;
  exports io.varve.image.storage;
  exports io.varve.image.chain.map to
      io.varve.engine;
  exports io.varve.image.chain.side to
      io.varve.engine;
  exports io.varve.image.device to
      io.varve.img,
      io.varve.nbd,
      io.varve.ops,
      io.varve.server,
      io.varve.vhost;
  exports io.varve.image.diff.internal to
      io.varve.backup,
      io.varve.engine;
  exports io.varve.image.foreign to
      io.varve.engine,
      io.varve.img,
      io.varve.ops;
  exports io.varve.image.op.internal to
      io.varve.engine,
      io.varve.img,
      io.varve.vm;
  exports io.varve.image.process to
      io.varve.engine;
  exports io.varve.image.qcow2.check to
      io.varve.engine,
      io.varve.img,
      io.varve.ops;
  exports io.varve.image.qcow2.compress to
      io.varve.img;
  exports io.varve.image.qcow2.crypto to
      io.varve.img;
  exports io.varve.image.qcow2.format to
      io.varve.engine,
      io.varve.img,
      io.varve.ops;
  exports io.varve.image.sparse to
      io.varve.engine;
  exports io.varve.image.storage.internal to
      io.varve.backup,
      io.varve.cli,
      io.varve.engine,
      io.varve.img,
      io.varve.ops,
      io.varve.server,
      io.varve.vm;
  exports io.varve.image.threads to
      io.varve.backup,
      io.varve.engine,
      io.varve.img,
      io.varve.server;
  exports io.varve.image.words to
      io.varve.backup,
      io.varve.img,
      io.varve.engine,
      io.varve.ops,
      io.varve.server,
      io.varve.vm,
      io.varve.cli;
}
