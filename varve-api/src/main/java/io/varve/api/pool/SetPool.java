// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Changes the settings of a pool. Settings that are left out stay as they are.")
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
  public static Builder of(String pool) {
    return new Builder(pool);
  }

  /// Sets the fields of a request by their names.
  public static final class Builder {
    private final String pool;
    private @Nullable String undeleteFor;
    private @Nullable String compactDepth;
    private @Nullable String compactDead;
    private @Nullable Switch extendedL2;
    private @Nullable String reserve;
    private @Nullable String takeover;
    private @Nullable Integer takeoverDelay;
    private @Nullable IoMode ioMode;
    private @Nullable Switch autoRefresh;
    private @Nullable String readRate;

    private Builder(String pool) {
      this.pool = pool;
    }

    public Builder undeleteFor(@Nullable String value) {
      undeleteFor = value;
      return this;
    }

    public Builder compactDepth(@Nullable String value) {
      compactDepth = value;
      return this;
    }

    public Builder compactDead(@Nullable String value) {
      compactDead = value;
      return this;
    }

    public Builder extendedL2(@Nullable Switch value) {
      extendedL2 = value;
      return this;
    }

    public Builder reserve(@Nullable String value) {
      reserve = value;
      return this;
    }

    public Builder takeover(@Nullable String value) {
      takeover = value;
      return this;
    }

    public Builder takeoverDelay(@Nullable Integer value) {
      takeoverDelay = value;
      return this;
    }

    public Builder ioMode(@Nullable IoMode value) {
      ioMode = value;
      return this;
    }

    public Builder autoRefresh(@Nullable Switch value) {
      autoRefresh = value;
      return this;
    }

    public Builder readRate(@Nullable String value) {
      readRate = value;
      return this;
    }

    public SetPool build() {
      return new SetPool(
          pool,
          undeleteFor,
          compactDepth,
          compactDead,
          extendedL2,
          reserve,
          takeover,
          takeoverDelay,
          ioMode,
          autoRefresh,
          readRate);
    }
  }
}
