// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.host;

import io.varve.ffi.internal.Mount;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Finds the CephFS file system that contains a directory.
public final class CephMount {
  /// The kernel client's device since Linux 5.17: `USER@FSID.NAME=/PATH`.
  private static final Pattern DEVICE = Pattern.compile("[^@=]+@[\\p{XDigit}-]*\\.([^=]+)=.*");

  private CephMount() {}

  /// Works while the file system hangs, so it does not follow symbolic links.
  public static boolean contains(Path directory) throws IOException {
    Mount mount = Mount.ofRealPath(directory);
    return mount != null && isCeph(mount);
  }

  /// True if this host has mounted it with ceph-fuse.
  public static boolean usesFuse(Path directory) throws IOException {
    Mount mount = Mount.of(directory);
    return mount != null && isCeph(mount) && mount.type().startsWith("fuse");
  }

  private static boolean isCeph(Mount mount) {
    return mount.type().matches("ceph|fuse\\.ceph(-fuse)?");
  }

  /// The target of `ceph tell` for its first metadata server; empty on another file system. If the
  /// mount does not show the file system's name, it works only in a Ceph cluster that has one.
  public static Optional<String> metadataServer(Path directory) throws IOException {
    return Optional.ofNullable(Mount.of(directory))
        .filter(CephMount::isCeph)
        .map(CephMount::metadataServer);
  }

  static String metadataServer(Mount mount) {
    Matcher device = DEVICE.matcher(mount.source());
    String name =
        device.matches() ? device.group(1) : mount.options().getOrDefault("mds_namespace", "");
    return name.isEmpty() ? "mds.0" : "mds." + name + ":0";
  }
}
