// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;
import java.util.List;

/// The operations on shared pools.
public final class SharingOperations {
  private static final String SHARING = "/pools/{pool}/sharing";

  public static final Operation<SharePool, PoolSharing> SHARE =
      Operation.put("sharePool", SHARING, SharePool.class)
          .requires(Permission.ADMINISTER, "Shares a pool with the hosts of the cluster")
          .runs(Placement.LOCAL)
          .returns(PoolSharing.class);

  public static final Operation<UnsharePool, UnsharedPool> UNSHARE =
      Operation.delete("unsharePool", SHARING, UnsharePool.class)
          .requires(Permission.ADMINISTER, "Takes a pool out of its cluster")
          .runs(Placement.LOCAL)
          .returns(UnsharedPool.class);

  public static final Operation<ListOwners, List<OwnedDisk>> OWNERS =
      Operation.get("listOwners", "/owners", ListOwners.class)
          .requires(
              Permission.VIEW, "Lists the disks of shared pools that are in use, with their hosts")
          .runs(Placement.LOCAL)
          .returnsList(OwnedDisk.class);

  public static final Operation<JoinPool, PoolHost> JOIN =
      Operation.post("joinSharedPool", "/peer/pools", JoinPool.class)
          .requires(Permission.ADMINISTER, "Adds a pool of the cluster to this host")
          .runs(Placement.LOCAL)
          .internal()
          .returns(PoolHost.class);

  public static final Operation<ProbeStore, ProbeFindings> PROBE =
      Operation.post("probeSharedStore", "/peer/probes", ProbeStore.class)
          .requires(Permission.ADMINISTER, "Runs a step of another host's file system probe")
          .runs(Placement.LOCAL)
          .internal()
          .returns(ProbeFindings.class);

  public static final Operation<SnapshotAtOwner, SnapshotOfOwner> SNAPSHOT =
      Operation.post("snapshotAtOwner", "/peer/snapshots", SnapshotAtOwner.class)
          .requires(Permission.ADMINISTER, "Takes a snapshot that another host needs")
          .runs(Placement.LOCAL)
          .internal()
          .returns(SnapshotOfOwner.class);

  public static final Operation<FindReaders, FoundReaders> READERS =
      Operation.post("findLayerReaders", "/peer/readers", FindReaders.class)
          .requires(Permission.ADMINISTER, "Reports how this host's processes read a layer")
          .runs(Placement.LOCAL)
          .internal()
          .returns(FoundReaders.class);

  public static final Operation<SyncSettings, SyncedSettings> SYNC_SETTINGS =
      Operation.post("syncClusterSettings", "/peer/settings", SyncSettings.class)
          .requires(Permission.ADMINISTER, "Exchanges this host's settings with the cluster")
          .runs(Placement.LOCAL)
          .internal()
          .returns(SyncedSettings.class);

  public static final Operation<RunHooks, HookResults> RUN_HOOKS =
      Operation.post("runSnapshotHooks", "/peer/hooks", RunHooks.class)
          .requires(Permission.ADMINISTER, "Runs the hooks of a snapshot on its VM's host")
          .runs(Placement.LOCAL)
          .internal()
          .returns(HookResults.class);

  public static final Operation<RelayRequest, RelayedResult> RELAY =
      Operation.post("relayRequest", "/peer/relays", RelayRequest.class)
          .requires(Permission.ADMINISTER, "Passes a command's request on to another host")
          .runs(Placement.LOCAL)
          .internal()
          .returns(RelayedResult.class);

  private SharingOperations() {}
}
