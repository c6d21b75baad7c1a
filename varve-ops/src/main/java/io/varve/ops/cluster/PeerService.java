// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.cluster;

import java.io.IOException;

/// Serves the streams that other hosts open to one named service.
public interface PeerService {
  /// Runs on a platform thread of its own. The stream is closed when it returns.
  void serve(PeerStream stream) throws IOException;
}
