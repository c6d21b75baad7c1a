// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.cluster;

import java.io.Closeable;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.UUID;

/// An encrypted connection to another host. One thread may read while another writes.
///
/// The streams are not buffered and have no timeout. Closing unblocks both. The connection is
/// closed when the peer is removed from the cluster.
public interface PeerStream extends Closeable {
  /// The ID of the host at the other end, from its certificate.
  UUID peer();

  InputStream input();

  OutputStream output();
}
