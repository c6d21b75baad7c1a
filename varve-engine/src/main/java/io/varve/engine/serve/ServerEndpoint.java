// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.serve;

import io.varve.engine.vm.ServingWriter;

/// A server, in this process or another.

public interface ServerEndpoint {
  ServingWriter writer();

  ExportControl exports();
}
