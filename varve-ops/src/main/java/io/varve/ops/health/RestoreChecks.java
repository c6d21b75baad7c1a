// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.copy.CopyOperations;
import io.varve.api.disk.DiskOperations;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.api.vm.VmOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.ScheduleSubject;
import io.varve.ops.OperationContext;
import io.varve.ops.goal.Difference;
import io.varve.ops.goal.Difference.Kind;
import io.varve.ops.goal.Goal;
import io.varve.ops.goal.Goals;
import io.varve.ops.json.ApiJson;
import io.varve.ops.policy.ProtectionRecords;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;

/// Reports what the restores from each source have left different, as one finding.
record RestoreChecks(OperationContext context, Inventory inventory, Findings found) {
  /// The most differences and fixes in one finding. The next ones appear as these are fixed.
  private static final int SHOWN = 8;

  /// The fields of a request that change VMs, which a repetition needs only for one that is left.
  private static final Set<String> FOR_VMS = Set.of("replace", "toOriginal", "attach", "start");

  void run() throws IOException {
    Map<String, List<Difference>> bySource =
        inventory.differences().stream()
            .collect(
                Collectors.groupingBy(
                    each -> each.goal().source(), TreeMap::new, Collectors.toList()));
    boolean running = !bySource.isEmpty() && new Goals(context.home()).isRestoring();
    bySource.forEach((source, all) -> report(source, all, running));
  }

  private void report(String source, List<Difference> all, boolean running) {
    List<Fix> fixes =
        running ? List.of(FixCommand.manual("Wait for the restore.")) : fixes(source, all);
    Finding finding =
        found
            .add(
                FindingCode.RESTORE_INCOMPLETE,
                SubjectKind.DESTINATION,
                source,
                message(all, running),
                fixes.getFirst())
            .urgentIf(!running);
    fixes.stream().skip(1).forEach(finding::or);
    for (Difference each : all) {
      if (each.vm() != null) {
        ScheduleSubject vm = ScheduleSubject.vm(each.vm());
        finding.affecting(List.of(vm.argument()));
        if (each.stopsProtection()) {
          // The metrics report each VM.
          found
              .add(
                  FindingCode.RESTORE_INCOMPLETE,
                  SubjectKind.VM,
                  each.vm(),
                  each.problem(),
                  fixes.getFirst())
              .urgentIf(!running)
              .foldInto(finding);
        }
      }
    }
  }

  private static String message(List<Difference> all, boolean running) {
    // VMs with one problem share a clause.
    List<String> parts =
        all.stream()
            .collect(
                Collectors.groupingBy(
                    each -> each.goal().vm() == null ? each.text() : each.problem(),
                    LinkedHashMap::new,
                    Collectors.toList()))
            .values()
            .stream()
            .map(RestoreChecks::clause)
            .toList();
    return (running ? "a restore from it is running; " : "the restore from it is incomplete; ")
        + parts.stream().limit(SHOWN).collect(Collectors.joining("; "))
        + (parts.size() > SHOWN ? "; and %d more".formatted(parts.size() - SHOWN) : "");
  }

  private static String clause(List<Difference> equal) {
    List<String> others =
        equal.stream().map(each -> each.goal().subject()).distinct().skip(1).toList();
    return equal.getFirst().text()
        + (others.isEmpty() ? "" : " (also %s)".formatted(Findings.some(others)));
  }

  private List<Fix> fixes(String source, List<Difference> all) {
    List<Fix> fixes = new ArrayList<>();
    List<Difference> repeatable =
        all.stream()
            .filter(each -> each.goal().request() != null)
            .filter(each ->
                Set.of(Kind.NOT_RESTORED, Kind.UNPROTECTED, Kind.INCOMPLETE).contains(each.kind()))
            .toList();
    if (!repeatable.isEmpty()) {
      RestoreHost request = Objects.requireNonNull(repeatable.getFirst().goal().request());
      boolean confirms =
          !request.takeOver() && repeatable.stream().anyMatch(each -> !each.to().isEmpty());
      fixes.add(
          repeat(
                  request.toBuilder().takeOver(request.takeOver() || confirms).build(),
                  repeatable.getFirst().kind() == Kind.NOT_RESTORED)
              .to(
                  confirms
                      ? "If the old host is gone, let the VMs write to its destinations"
                      : "Remove the causes that the restore names, and repeat it"));
    }
    for (Difference each : all) {
      RestoreHost request = each.goal().request();
      switch (each.kind()) {
        case NOT_RESTORED, INCOMPLETE -> {}
        case NOT_STARTED ->
            fixes.add(
                FixCommand.of(VmOperations.START, "vm start")
                    .operand("vm", Objects.requireNonNull(each.vm()))
                    .to("Start it"));
        case UNPROTECTED -> {
          if (request == null) {
            fixes.add(protect(each).to("If it runs on no other host, resume its protection"));
          }
        }
        case NEEDS_POLICY ->
            fixes.add(renameMirror(each).orElseGet(() -> protect(each).to("Protect it")));
        case WITHHELD ->
            fixes.add(
                repeat(
                        Objects.requireNonNull(request).toBuilder().trustDefinition(true).build(),
                        false)
                    .to(
                        "If you trust the source with this host, restore the networks and domains"
                            + " in full"));
        case CONFLICT -> {
          if (!each.cure().isEmpty()) {
            fixes.add(FixCommand.manual(each.cure()));
          }
        }
      }
    }
    Fix accept =
        FixCommand.of(RestoreOperations.ACCEPT, "vm restore")
            .operand("source", source)
            .word("--all")
            .word("--accept")
            .to("Accept these differences");
    return Stream.concat(fixes.stream().distinct().limit(SHOWN), Stream.of(accept)).toList();
  }

  /// A replica needs the name that the VM's old mirror still has in the source.
  private Optional<Fix> renameMirror(Difference difference) {
    return difference.to().stream()
        .flatMap(pool ->
            inventory.disksOf(Objects.requireNonNull(difference.vm())).stream()
                .map(disk -> pool + disk.substring(disk.indexOf('/'))))
        .filter(inventory.disks()::containsKey)
        .findFirst()
        .map(mirror ->
            FixCommand.of(DiskOperations.RENAME, "disk rename")
                .address(mirror)
                .operand("name", DiskAddress.parse(mirror).disk() + "-mirror")
                .to(
                    "Give it any destination. To replicate it to that pool, first rename its old"
                        + " mirror, and check the status again"));
  }

  /// @param withVms false to leave the disks and the power states of all VMs alone
  private static FixCommand repeat(RestoreHost request, boolean withVms) {
    FixCommand command =
        FixCommand.of(RestoreOperations.RESTORE_HOST, "vm restore")
            .operand("source", request.source())
            .word("--all");
    Set<String> omitted = new HashSet<>(withVms ? Set.of() : FOR_VMS);
    omitted.addAll(List.of("source", "interactive", "dryRun"));
    for (Map.Entry<String, JsonNode> field : ApiJson.tree(request).properties()) {
      JsonNode value = field.getValue();
      if (omitted.contains(field.getKey()) || value.isNull()) {
        continue;
      }
      if (value.isBoolean()) {
        command.flagIf(value.asBoolean(), field.getKey());
      } else if (value.isArray()) {
        command.list(field.getKey(), value.valueStream().map(JsonNode::asString).toList());
      } else {
        command.option(field.getKey(), value.asString());
      }
    }
    return command;
  }

  /// `vm protect` needs a schedule that covers all of the VM's disks. The command omits
  /// `--dest-keep`, because a destination may record a longer retention than the old policy.
  private FixCommand protect(Difference difference) {
    String vm = Objects.requireNonNull(difference.vm());
    Goal.Protection wanted =
        Objects.requireNonNull(Objects.requireNonNull(difference.goal().vm()).protection());
    ProtectionRecords now = ProtectionRecords.of(context, vm);
    String keep = now.schedules().isEmpty() ? (wanted.known() ? wanted.keep() : "7d") : null;
    if (!difference.to().isEmpty()
        && ((now.schedule() == null && keep == null)
            || !now.schedulesOf(ScheduleSubject.Kind.DISK).isEmpty())) {
      return FixCommand.of(CopyOperations.SEND, "vm replicate")
          .word(vm)
          .field("what", ScheduleSubject.vm(vm).argument())
          .operand("to", difference.to().getFirst())
          .flag("follow");
    }
    boolean adds = !difference.to().isEmpty();
    return FixCommand.of(ProtectionOperations.PROTECT, "vm protect")
        .operand("vm", vm)
        .option("keep", keep)
        .list(
            "to",
            adds ? Stream.concat(now.to().stream(), difference.to().stream()).toList() : List.of())
        .list("away", adds ? wanted.away() : List.of())
        .option("testBoot", now.bootTest() == null ? wanted.testBoot() : null);
  }
}
