// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.host;

import io.varve.ffi.internal.Mount;
import java.io.IOException;
import java.nio.file.Path;

/// Recognizes the file systems that other hosts may have mounted too.
public final class NetworkMount {
  private NetworkMount() {}

  public static boolean contains(Path directory) throws IOException {
    Mount mount = Mount.of(directory);
    return mount != null
        && (mount.type().matches("nfs4?|ceph|fuse\\..*") || MountHazard.of(directory) != null);
  }
}
