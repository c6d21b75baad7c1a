// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.model.DiskSpec;
import io.varve.image.BackingReference;
import io.varve.image.LayerFormat;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Info;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;

/// The options of a new overlay: it has the size of its backing file, and subclusters if the pool
/// or the backing file has them. The cluster size is inherited too, except on large disks (see
/// [#clusterSize]). The backing name is relative, so that the pool can be moved. The version is
/// always 3, which can record zero clusters.
public final class Overlays {
  /// With smaller clusters, a subcluster would be smaller than a sector.
  private static final int LEAST_CLUSTER = 16 << 10;

  private static final int LARGEST_CLUSTER = 2 << 20;
  private static final int EXTENDED_L2_ENTRY = 16;

  /// How many bytes of L2 tables QEMU caches for each file by default.
  private static final long QEMU_L2_CACHE = 32L << 20;

  private Overlays() {}

  public static Qcow2CreateOptions on(
      PoolDirectory poolDir, Qcow2Info base, String baseFile, VarveIdentity own)
      throws IOException {
    return shape(poolDir, base, base.virtualSize())
        .withBacking(reference(baseFile))
        .withIdentity(own);
  }

  /// A layer of that size that follows the geometry of its backing file.
  public static Qcow2CreateOptions shape(PoolDirectory poolDir, Qcow2Info base, long size)
      throws IOException {
    boolean extended = base.extendedL2() || extendedL2(poolDir, base.clusterSize(), base.version());
    // A base with subclusters has been doubled already, or has the cluster size that the user
    // chose.
    boolean settled = base.extendedL2() && base.clusterSize() != DiskSpec.DEFAULT_CLUSTER_SIZE;
    int cluster = settled ? base.clusterSize() : clusterSize(base.clusterSize(), extended, size);
    return Qcow2CreateOptions.ofSize(size)
        .withClusterBits(Integer.numberOfTrailingZeros(cluster))
        .withExtendedL2(extended);
  }

  /// A layer of that size with the default cluster size.
  public static Qcow2CreateOptions shape(PoolDirectory poolDir, long size) throws IOException {
    boolean extended = extendedL2(poolDir, DiskSpec.DEFAULT_CLUSTER_SIZE, 3);
    int cluster = clusterSize(DiskSpec.DEFAULT_CLUSTER_SIZE, extended, size);
    return Qcow2CreateOptions.ofSize(size)
        .withClusterBits(Integer.numberOfTrailingZeros(cluster))
        .withExtendedL2(extended);
  }

  /// Doubles the `usual` cluster size if subclusters would make the index outgrow QEMU's cache. The
  /// index is then as large as that of a layer without subclusters.
  ///
  /// A larger cache is no alternative: libvirt applies `<metadata_cache>` only to the files that a
  /// definition names, and a stored definition cannot name backing files, which merges delete.
  public static int clusterSize(int usual, boolean extendedL2, long size) {
    boolean outgrows = extendedL2 && Math.ceilDiv(size, usual) * EXTENDED_L2_ENTRY > QEMU_L2_CACHE;
    return outgrows ? Math.min(2 * usual, LARGEST_CLUSTER) : usual;
  }

  /// Whether a new layer has subclusters by default. A user who chose version 2 has readers that do
  /// not support them.
  public static boolean extendedL2(PoolDirectory poolDir, int clusterSize, int version)
      throws IOException {
    return version >= 3 && clusterSize >= LEAST_CLUSTER && poolDir.extendedL2();
  }

  public static BackingReference reference(String baseFile) {
    return new BackingReference(baseFile, LayerFormat.QCOW2.id());
  }
}
