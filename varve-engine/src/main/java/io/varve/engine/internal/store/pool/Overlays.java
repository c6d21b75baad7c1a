// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.image.BackingReference;
import io.varve.image.LayerFormat;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Info;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;

/// The options of a new overlay: it has the size and cluster size of its backing file, and
/// subclusters if the pool or the backing file has them. The backing name is relative, so that the
/// pool can be moved. The version is always 3, which can record zero clusters.
public final class Overlays {
  /// With smaller clusters, a subcluster would be smaller than a sector.
  private static final int LEAST_CLUSTER = 16 << 10;

  private Overlays() {}

  public static Qcow2CreateOptions on(
      PoolDirectory poolDir, Qcow2Info base, String baseFile, VarveIdentity own)
      throws IOException {
    return shape(poolDir, base, base.virtualSize())
        .withBacking(reference(baseFile))
        .withIdentity(own);
  }

  /// A layer of that size with the cluster size of its backing file.
  public static Qcow2CreateOptions shape(PoolDirectory poolDir, Qcow2Info base, long size)
      throws IOException {
    boolean extended = base.extendedL2() || extendedL2(poolDir, base.clusterSize(), base.version());
    return Qcow2CreateOptions.ofSize(size)
        .withClusterBits(Integer.numberOfTrailingZeros(base.clusterSize()))
        .withExtendedL2(extended);
  }

  /// A layer of that size with the default cluster size.
  public static Qcow2CreateOptions shape(PoolDirectory poolDir, long size) throws IOException {
    Qcow2CreateOptions usual = Qcow2CreateOptions.ofSize(size);
    return usual.withExtendedL2(extendedL2(poolDir, 1 << usual.clusterBits(), usual.version()));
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
