// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.serve;

import java.nio.file.Path;

/// Reaches a server in another process. Found by [java.util.ServiceLoader].

public interface ServerLink {
  /// Does not connect yet. If no server is listening, the writer throws
  /// [io.varve.engine.vm.VmGoneException], and the exports throw [ExportControl#noServer].
  ServerEndpoint at(Path socket);
}
