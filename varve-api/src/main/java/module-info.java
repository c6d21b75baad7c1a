// SPDX-License-Identifier: Apache-2.0

/// The operations of Varve as data: descriptors, requests, results and errors.
///
/// The module is open so that its records can be mapped to JSON.
@org.jspecify.annotations.NullMarked
// Its users are built after it.
@SuppressWarnings("module")
open module io.varve.api {
  requires static transitive org.jspecify;
  requires static io.soabase.recordbuilder.core;
  requires static java.compiler;
  requires transitive com.fasterxml.jackson.annotation;

  exports io.varve.api to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.backup to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.clone to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.cluster to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.copy to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.data to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.disk to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.doctor to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.hook to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.scrub to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.job to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.pool to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.protection to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.recovery to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.export to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.host to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.files to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.relocate to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.run to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.schedule to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.audit to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.metrics to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.openapi to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.operation to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.token to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.migration to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.session to
      io.varve.cli,
      io.varve.server;
  exports io.varve.api.sharing to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.snapshot to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.system to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
  exports io.varve.api.vm to
      io.varve.cli,
      io.varve.ops,
      io.varve.server;
}
