// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

/// Keeps a view that is restricted to some pools from naming the others. Its own pools refer to
/// them as replication destinations, and through VMs with disks in several pools.
public final class HiddenPools {
  /// Replaces a name or a path.
  public static final String PLACEHOLDER = "(hidden)";

  private HiddenPools() {}

  /// @param destination `POOL` or `POOL/DISK`, or one on another host, which is never hidden
  public static boolean hides(Context context, String destination) {
    return context.rows().isRestricted()
        && !destination.contains(":")
        && context.read(tx -> tx.pool(destination.split("/", 2)[0])).isEmpty();
  }
}
