// SPDX-License-Identifier: Apache-2.0
package io.varve.api.run;

import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;
import java.util.List;

/// The operations on runs. A caller who is limited to pools sees only the VMs of those.
public final class RunOperations {
  private static final String ONE = "/runs/{run}";

  public static final Operation<ListRuns, List<RunSummary>> LIST =
      Operation.get("listRuns", "/runs", ListRuns.class)
          .requires(Permission.VIEW, "Lists the runs of backups and schedules")
          .runs(Placement.LOCAL)
          .returnsList(RunSummary.class);

  public static final Operation<NameRun, Run> SHOW =
      Operation.get("showRun", ONE, NameRun.class)
          .requires(Permission.VIEW, "Shows a run, with the result of each VM")
          .runs(Placement.LOCAL)
          .returns(Run.class);

  public static final Operation<NameRun, Run> CANCEL =
      Operation.delete("cancelRun", ONE, NameRun.class)
          .requires(
              Permission.OPERATE,
              "Asks a run to stop; only an administrator may stop that of another user")
          .runs(Placement.LOCAL)
          .returns(Run.class);

  public static final Operation<ListNights, Nights> NIGHTS =
      Operation.get("listNights", "/nights", ListNights.class)
          .requires(Permission.VIEW, "Summarizes the last 30 days for each VM")
          .runs(Placement.LOCAL)
          .returns(Nights.class);

  private RunOperations() {}
}
