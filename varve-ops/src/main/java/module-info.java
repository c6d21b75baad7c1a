// SPDX-License-Identifier: Apache-2.0

/// One handler for each operation, and the dispatcher that authorizes, runs and audits them.
@org.jspecify.annotations.NullMarked
// Its users are built after it.
@SuppressWarnings("module")
module io.varve.ops {
  requires static transitive org.jspecify;
  requires transitive io.varve.api;
  requires transitive io.varve.engine;
  requires apache.mime4j.core;
  requires io.varve.backup;
  requires io.varve.nbd;
  requires jakarta.mail;
  requires org.yaml.snakeyaml;
  requires transitive tools.jackson.databind;

  exports io.varve.ops to
      io.varve.cli,
      io.varve.server;
  exports io.varve.ops.audit to
      io.varve.cli,
      io.varve.server;
  exports io.varve.ops.auth to
      io.varve.cli,
      io.varve.server;
  exports io.varve.ops.cluster to
      io.varve.cli,
      io.varve.server;
  exports io.varve.ops.copy to
      io.varve.cli,
      io.varve.server;
  exports io.varve.ops.disk to
      io.varve.cli;
  exports io.varve.ops.failover to
      io.varve.server;
  exports io.varve.ops.scrub to
      io.varve.server;
  exports io.varve.ops.token to
      io.varve.server;
  exports io.varve.ops.dispatch to
      io.varve.cli,
      io.varve.server;
  exports io.varve.ops.io to
      io.varve.cli,
      io.varve.server;
  exports io.varve.ops.job to
      io.varve.cli,
      io.varve.server;
  exports io.varve.ops.json to
      io.varve.cli,
      io.varve.server;
  exports io.varve.ops.openapi to
      io.varve.cli,
      io.varve.server;
  exports io.varve.ops.peer to
      io.varve.cli,
      io.varve.server;
  exports io.varve.ops.policy to
      io.varve.cli;
  exports io.varve.ops.pool to
      io.varve.cli,
      io.varve.server;
  exports io.varve.ops.run to
      io.varve.cli,
      io.varve.server;
  exports io.varve.ops.snapshot to
      io.varve.cli;
  exports io.varve.ops.sharing to
      io.varve.cli,
      io.varve.server;
  exports io.varve.ops.system to
      io.varve.cli,
      io.varve.server;
  exports io.varve.ops.vm to
      io.varve.cli,
      io.varve.server;

  opens io.varve.ops to
      tools.jackson.databind;
  opens io.varve.ops.auth to
      tools.jackson.databind;
  opens io.varve.ops.failover to
      tools.jackson.databind;
  opens io.varve.ops.goal to
      tools.jackson.databind;
  opens io.varve.ops.health to
      tools.jackson.databind;
  opens io.varve.ops.hook to
      tools.jackson.databind;
  opens io.varve.ops.protection to
      tools.jackson.databind;
  opens io.varve.ops.run to
      tools.jackson.databind;
  opens io.varve.ops.sharing to
      tools.jackson.databind;
  opens io.varve.ops.token to
      tools.jackson.databind;
}
