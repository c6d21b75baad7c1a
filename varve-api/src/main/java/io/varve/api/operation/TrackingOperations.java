// SPDX-License-Identifier: Apache-2.0
package io.varve.api.operation;

import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;
import java.util.List;

/// The operations on requests that the server tracks. A caller sees only its own, unless it is an
/// administrator. It also sees the active runs that it may see, whichever process has them.
public final class TrackingOperations {
  private static final String ONE = "/operations/{operation}";

  public static final Operation<ListOperations, List<OperationStatus>> LIST =
      Operation.get("listOperations", "/operations", ListOperations.class)
          .requires(Permission.VIEW, "Lists running and recent asynchronous requests")
          .runs(Placement.LOCAL)
          .returnsList(OperationStatus.class);

  public static final Operation<NameOperation, OperationStatus> SHOW =
      Operation.get("showOperation", ONE, NameOperation.class)
          .requires(Permission.VIEW, "Shows the progress and outcome of a request")
          .runs(Placement.LOCAL)
          .returns(OperationStatus.class);

  public static final Operation<NameOperation, OperationStatus> CANCEL =
      Operation.delete("cancelOperation", ONE, NameOperation.class)
          .requires(Permission.OPERATE, "Asks a running request to stop")
          .runs(Placement.LOCAL)
          .returns(OperationStatus.class);

  private TrackingOperations() {}
}
