// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;
import java.util.List;

/// The operations on an installation as a whole.
public final class SystemOperations {
  public static final Operation<SystemRequest, Version> VERSION =
      Operation.get("showVersion", "/version", SystemRequest.class)
          .requires(Permission.VIEW, "Shows the versions of Varve, Java and the operating system")
          .runs(Placement.LOCAL)
          .returns(Version.class);

  public static final Operation<SystemRequest, Health> HEALTH =
      Operation.get("showHealth", "/health", SystemRequest.class)
          .requires(Permission.VIEW, "Reports whether every pool is usable")
          .runs(Placement.LOCAL)
          .returns(Health.class);

  public static final Operation<ShowOverview, Overview> OVERVIEW =
      Operation.get("showOverview", "/overview", ShowOverview.class)
          .requires(Permission.VIEW, "Summarizes pools, VMs and disks, and what needs attention")
          .runs(Placement.LOCAL)
          .returns(Overview.class);

  public static final Operation<SystemRequest, List<SpaceSample>> SPACE_HISTORY =
      Operation.get("listSpaceHistory", "/space-history", SystemRequest.class)
          .requires(Permission.VIEW, "Lists the space of the pools over time, oldest first")
          .runs(Placement.LOCAL)
          .returnsList(SpaceSample.class);

  private SystemOperations() {}
}
