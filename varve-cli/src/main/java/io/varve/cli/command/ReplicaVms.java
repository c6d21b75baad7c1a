// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.recovery.ListRestorableVms;
import io.varve.api.recovery.RestorableSnapshot;
import io.varve.api.recovery.RestorableVm;
import io.varve.api.recovery.RestoreOperations;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/// `varve replica vms`.
@Command(
    name = "vms",
    description = "Lists the VMs that can be restored from a pool.",
    footerHeading = "%nExamples:%n",
    footer = {"  varve replica vms", "  varve replica vms varve@nas:vault"})
final class ReplicaVms extends Action {
  @Parameters(
      arity = "0..1",
      paramLabel = "SOURCE",
      description = "POOL or HOST:POOL; by default, all pools of this host")
  @Nullable String source;

  @Override
  void run(Session session) {
    List<RestorableVm> vms =
        session.call(RestoreOperations.LIST_VMS, new ListRestorableVms(source));
    Table table =
        new Table(
            Column.left("SOURCE"),
            Column.right("DISKS"),
            Column.right("SNAPSHOTS"),
            Column.left("CURRENT"),
            Column.left("TAKEN"));
    for (RestorableVm vm : vms) {
      Optional<RestorableSnapshot> current =
          vm.snapshots().stream().filter(RestorableSnapshot::current).findFirst();
      table.row(
          vm.source(),
          vm.disks().size(),
          vm.snapshots().size(),
          current.map(each -> "@" + each.name()).orElse("-"),
          current.map(each -> session.time(each.taken())).orElse("-"));
    }
    session.answer(vms, table, "no VM has a copy there");
  }
}
