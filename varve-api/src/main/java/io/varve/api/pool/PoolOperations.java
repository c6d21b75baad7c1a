// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;

/// The operations on pools.
public final class PoolOperations {
  private static final String POOL = "/pools/{pool}";

  public static final Operation<ListPools, PoolList> LIST =
      Operation.get("listPools", "/pools", ListPools.class)
          .requires(Permission.VIEW, "Lists pools")
          .runs(Placement.LOCAL)
          .returns(PoolList.class);

  public static final Operation<CreatePool, CreatedPool> CREATE =
      Operation.post("createPool", "/pools", CreatePool.class)
          .requires(Permission.ADMINISTER, "Creates a pool")
          .runs(Placement.LOCAL)
          .creates()
          .returns(CreatedPool.class);

  public static final Operation<PoolRequest, PoolDetails> SHOW =
      Operation.get("showPool", POOL, PoolRequest.class)
          .requires(Permission.VIEW, "Shows a pool, its capabilities and its space")
          .runs(Placement.LOCAL)
          .returns(PoolDetails.class);

  public static final Operation<ForgetPool, ForgottenPool> FORGET =
      Operation.delete("forgetPool", POOL, ForgetPool.class)
          .requires(Permission.ADMINISTER, "Removes a pool from the catalog and keeps its files")
          .runs(Placement.LOCAL)
          .returns(ForgottenPool.class);

  public static final Operation<SetPool, ConfiguredPool> SET =
      Operation.put("setPool", POOL + "/settings", SetPool.class)
          .requires(Permission.ADMINISTER, "Changes the settings of a pool")
          .runs(Placement.QUORUM)
          .returns(ConfiguredPool.class);

  public static final Operation<HostRequest, Pool> ADD_HOST =
      Operation.put("addHost", POOL + "/hosts/{host}", HostRequest.class)
          .requires(Permission.ADMINISTER, "Records a host that shares a pool")
          .runs(Placement.QUORUM)
          .returns(Pool.class);

  public static final Operation<HostRequest, Pool> REMOVE_HOST =
      Operation.delete("removeHost", POOL + "/hosts/{host}", HostRequest.class)
          .requires(Permission.ADMINISTER, "Removes a host from a pool")
          .runs(Placement.QUORUM)
          .returns(Pool.class);

  public static final Operation<WitnessRequest, Pool> ADD_WITNESS =
      Operation.put("addWitness", POOL + "/witnesses/{witness}", WitnessRequest.class)
          .requires(Permission.ADMINISTER, "Records a witness of a pool")
          .runs(Placement.QUORUM)
          .returns(Pool.class);

  public static final Operation<WitnessRequest, Pool> REMOVE_WITNESS =
      Operation.delete("removeWitness", POOL + "/witnesses/{witness}", WitnessRequest.class)
          .requires(Permission.ADMINISTER, "Removes a witness from a pool")
          .runs(Placement.QUORUM)
          .returns(Pool.class);

  public static final Operation<SetProfile, Pool> SET_PROFILE =
      Operation.put("setProfile", POOL + "/profile", SetProfile.class)
          .requires(Permission.ADMINISTER, "Sets which members count towards a majority")
          .runs(Placement.QUORUM)
          .returns(Pool.class);

  public static final Operation<RescanPool, Rescan> RESCAN =
      Operation.post("rescanPool", POOL + "/rescan", RescanPool.class)
          .requires(Permission.ADMINISTER, "Rebuilds the metadata of a pool from its files")
          .runs(Placement.QUORUM)
          .returns(Rescan.class);

  public static final Operation<RescanFolder, Rescan> RESCAN_FOLDER =
      Operation.post("rescanFolder", "/pool-rescans", RescanFolder.class)
          .requires(Permission.ADMINISTER, "Adds a virtual pool that is unknown or has moved")
          .runs(Placement.QUORUM)
          .returns(Rescan.class);

  public static final Operation<CollectPool, Collected> COLLECT =
      Operation.post("collectPool", POOL + "/collect", CollectPool.class)
          .requires(Permission.ADMINISTER, "Removes layers that are no longer needed")
          .runs(Placement.QUORUM)
          .returns(Collected.class);

  public static final Operation<CompactPool, Compaction> COMPACT =
      Operation.post("compactPool", POOL + "/compact", CompactPool.class)
          .requires(Permission.ADMINISTER, "Frees space and shortens chains")
          .runs(Placement.QUORUM)
          .returns(Compaction.class);

  private PoolOperations() {}
}
