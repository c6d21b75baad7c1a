// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.recovery.HostRestoreVm;
import io.varve.api.recovery.RestoredHost;
import io.varve.api.recovery.RestoredVm;
import io.varve.api.vm.DefinitionChange;
import io.varve.api.vm.WithheldEffect;
import io.varve.api.vm.WithheldItem;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;

/// Asks about the parts of a definition that a restore withholds, and names the commands that
/// decide on them.
final class WithheldText {
  private static final String RISK =
      "Trust keeps the whole definition, which can run any program on this host.";

  private WithheldText() {}

  /// Shows the items of a plan, and asks if there are any. False without a terminal.
  static boolean trusts(Session session, RestoredVm plan) throws IOException {
    if (!session.mayAsk() || !needsTrust(plan.changes())) {
      return false;
    }
    session.note("vm %s:".formatted(plan.name()));
    VmText.plannedChanges(plan.changes()).forEach(session::note);
    return session.agrees(RISK, "Trust the source, and keep these items?");
  }

  /// Like [#trusts(Session, RestoredVm)], for a plan that was shown.
  static boolean trusts(Session session, RestoredHost plan) throws IOException {
    List<String> vms =
        plan.vms().stream().filter(vm -> needsTrust(changes(vm))).map(HostRestoreVm::name).toList();
    return session.mayAsk()
        && !vms.isEmpty()
        && session.agrees(
            RISK + " You can also decide for each VM later, with varve vm define.",
            "Trust the source, and keep the items of %s?".formatted(String.join(", ", vms)));
  }

  static List<DefinitionChange> changes(HostRestoreVm vm) {
    RestoredVm restored = vm.restored();
    return restored == null || !vm.withheld().isEmpty() ? vm.withheld() : restored.changes();
  }

  private static boolean needsTrust(List<DefinitionChange> changes) {
    return items(changes).anyMatch(it -> it.applicable() && it.effect() != WithheldEffect.MINOR);
  }

  /// The lines that follow the changes of a VM's definition.
  ///
  /// @param done false for a plan
  static List<String> advice(String vm, List<DefinitionChange> changes, boolean done) {
    List<String> lines = new ArrayList<>();
    String define = "varve vm define " + ShellWord.of(vm);
    if (lacksProtection(changes)) {
      lines.add("! a protection is missing: Varve neither starts the VM nor sets its autostart");
    }
    if (items(changes).anyMatch(WithheldItem::applicable)) {
      lines.add(
          "  if you trust the source, "
              + (done
                  ? "add these items: " + define + " --trust-definition"
                  : "keep these items with --trust-definition"));
    }
    if (done && items(changes).findAny().isPresent()) {
      lines.add("  to do without them: " + define + " --accept");
    }
    return lines;
  }

  /// True if trust has left out more than a password or a file, which it never supplies.
  static boolean lacksProtection(List<DefinitionChange> changes) {
    return items(changes).anyMatch(item -> item.effect() == WithheldEffect.PROTECTION);
  }

  private static Stream<WithheldItem> items(List<DefinitionChange> changes) {
    return changes.stream().map(DefinitionChange::withheld).filter(Objects::nonNull);
  }
}
