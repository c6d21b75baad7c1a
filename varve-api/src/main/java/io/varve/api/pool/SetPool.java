// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Buildable;
import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Changes the settings of a pool. Settings that are left out stay as they are.")
@Buildable
public record SetPool(
    @Doc("Its name.") String pool,
    @Doc("How long deletes stay recoverable, such as `24h`, or `none`.")
        @Nullable String undeleteFor,
    @Doc("Number of layers above which clones are compacted, or `off`.")
        @Nullable String compactDepth,
    @Doc("Share of unreferenced data at which it is reclaimed, such as `30%`, or `off`.")
        @Nullable String compactDead,
    @Doc("Whether new layers have subclusters.") @Nullable Switch extendedL2,
    @Doc("Free space that imports and merges leave untouched: `20G`, `3%` or `usual`.")
        @Nullable String reserve,
    @Doc("What happens when a host of a shared pool fails: `manual`, `auto` or `restart`.")
        @Nullable String takeover,
    @Doc("Seconds from the end of a host's lease to its automatic takeover.")
        @Nullable Integer takeoverDelay,
    @Doc("The I/O mode of disks that have none of their own.") @Nullable IoMode ioMode,
    @Doc(
            "Whether upkeep makes running VMs release deleted layers, which pauses a libvirt"
                + " guest briefly.")
        @Nullable Switch autoRefresh,
    @Doc(
            "The limit for the reads of mirrors, backups and replicas in bytes per second, such as"
                + " `50M`; `0` for none.")
        @Nullable String readRate) {
  /// Starts a request without options.
  public static SetPoolBuilder of(String pool) {
    return SetPoolBuilder.builder().pool(pool);
  }
}
