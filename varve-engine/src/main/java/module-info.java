// SPDX-License-Identifier: Apache-2.0

/// Pools, disks, VMs, snapshots, clones, policy, jobs; declares the catalog interface.
@org.jspecify.annotations.NullMarked
// The drivers are built after this module.
@SuppressWarnings("module")
module io.varve.engine {
  requires static transitive org.jspecify;
  requires transitive io.varve.image;

  exports io.varve.engine;
  exports io.varve.engine.catalog;
  exports io.varve.engine.model;
  exports io.varve.engine.policy;
  exports io.varve.engine.file to
      io.varve.backup,
      io.varve.cli,
      io.varve.ops,
      io.varve.server,
      io.varve.vm;
  exports io.varve.engine.history to
      io.varve.backup,
      io.varve.ops;
  exports io.varve.engine.integrity to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.engine.internal.store.host to
      io.varve.server;
  exports io.varve.engine.recovery to
      io.varve.backup,
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.engine.replica to
      io.varve.backup,
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.engine.serve to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.engine.shared to
      io.varve.cli,
      io.varve.ops,
      io.varve.server,
      tools.jackson.databind;
  exports io.varve.engine.text to
      io.varve.backup,
      io.varve.cli,
      io.varve.ops;
  exports io.varve.engine.view to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.engine.vm to
      io.varve.backup,
      io.varve.cli,
      io.varve.ops,
      io.varve.server,
      io.varve.vm;

  uses io.varve.engine.Varve.Factory;
  uses io.varve.engine.serve.ServerLink;
  uses io.varve.engine.vm.VmLink;

  provides io.varve.engine.Varve.Factory with
      io.varve.engine.internal.EngineFactory;
}
