// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.cluster.ClusterOperations;
import io.varve.api.cluster.ClusterVm;
import io.varve.api.cluster.ListClusterVms;
import io.varve.api.cluster.RestartSetting;
import io.varve.api.cluster.SetVm;
import io.varve.api.vm.CloneOrigin;
import io.varve.api.vm.SetVmExpiry;
import io.varve.api.vm.VmOperations;
import io.varve.cli.UsageException;
import io.varve.cli.text.Table;
import io.varve.ops.Enums;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm set`, and the table of a cluster's VMs.
@Command(
    name = "set",
    description = {
      "Sets when a clone expires, or how a cluster restarts a VM.",
      "In a cluster, a VM should run from its start until its guest, virsh or 'varve vm stop' stops"
          + " it. If it stops for another reason, the cluster starts it again or reports it.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve vm set ci --expires 4h",
      "  varve vm set shop --order 10",
      "  varve vm set shop --restart off"
    })
final class VmSet extends Action {
  @Parameters(paramLabel = "VM")
  String vm = "";

  @Option(
      names = "--restart",
      paramLabel = "WHEN",
      description = "on, off or pool: if its pools have --takeover restart (default)")
  @Nullable RestartSetting restart;

  @Option(
      names = "--order",
      paramLabel = "N",
      description = "0 to 999; lower numbers start first (default: 100)")
  @Nullable Integer order;

  @Option(
      names = "--expires",
      paramLabel = "TIME",
      description = "for a clone that expires: another time, such as 4h, or never, which is final")
  @Nullable String expires;

  @Override
  void run(Session session) {
    if ((restart == null && order == null) == (expires == null)) {
      throw new UsageException(
          expires == null ? "nothing to set" : "--expires excludes --restart and --order",
          "give --expires, or --restart or --order");
    }
    String time = Times.future(session, expires);
    if (time != null) {
      CloneOrigin origin = session.call(VmOperations.SET_EXPIRY, new SetVmExpiry(vm, time));
      session.answer(
          origin,
          "vm %s: %s"
              .formatted(
                  vm,
                  origin.expires() == null
                      ? "no longer expires"
                      : "expires " + session.time(origin.expires())));
      return;
    }
    ClusterVm result = session.call(ClusterOperations.SET_VM, new SetVm(vm, restart, order));
    session.answer(
        result,
        "vm %s: restart %s, order %d"
            .formatted(
                result.name(),
                result.restart() == RestartSetting.POOL
                    ? "only if its pools have --takeover restart"
                    : Enums.word(result.restart()),
                result.order()));
  }

  /// For `cluster status`.
  static void printVms(Session session) {
    Table table =
        new Table(
            Table.Column.left("VM"),
            Table.Column.left("HOST"),
            Table.Column.left("STATE"),
            Table.Column.left("RESTART"),
            Table.Column.left("ORDER"));
    List<String> problems = new ArrayList<>();
    for (ClusterVm vm : session.call(ClusterOperations.VMS, new ListClusterVms())) {
      String state = vm.running() ? "running" : vm.shouldRun() ? "starting" : "off";
      table.row(
          vm.name(),
          Objects.requireNonNullElse(vm.host(), "-"),
          vm.problem() == null ? state : "failed",
          Enums.word(vm.restart()),
          String.valueOf(vm.order()));
      if (vm.problem() != null) {
        problems.add("VM %s: %s".formatted(vm.name(), vm.problem()));
      }
    }
    if (!table.isEmpty()) {
      session.also(List.of(""));
      session.also(session.table(table, ""));
      session.also(problems);
    }
  }
}
