// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.protection.HostRule;
import io.varve.api.protection.PolicySetting;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.SettingChange;
import io.varve.api.protection.SettingOrigin;
import io.varve.api.protection.VmPolicy;
import io.varve.cli.ExitCode;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.image.words.ShellWord;
import io.varve.ops.Enums;
import io.varve.ops.policy.Setting;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/// Formats the policies of VMs and the rules for all domains.
final class PolicyText {
  private PolicyText() {}

  /// Each note once, with its VMs unless all have it.
  static List<String> notes(List<ProtectionReport> reports) {
    Map<String, List<String>> vmsByNote = new LinkedHashMap<>();
    for (ProtectionReport report : reports) {
      for (String note : report.notes()) {
        vmsByNote.computeIfAbsent(note, _ -> new ArrayList<>()).add(report.vm());
      }
    }
    List<String> lines = new ArrayList<>();
    vmsByNote.forEach((note, vms) ->
        lines.add(
            "note: " + (vms.size() == reports.size() ? "" : String.join(", ", vms) + ": ") + note));
    return lines;
  }

  static List<String> authorizedKeys(List<ProtectionReport> reports) {
    List<String> lines = new ArrayList<>();
    reports.stream()
        .flatMap(report -> report.authorizedKeys().stream())
        .distinct()
        .forEach(line -> lines.add("  " + line));
    if (!lines.isEmpty()) {
      lines.addFirst(
          "to restrict the ssh keys, use these lines in the destination's ~/.ssh/authorized_keys:");
    }
    return lines;
  }

  static void policy(Session session, VmPolicy policy) {
    Table table = new Table(Column.left("SETTING"), Column.left("VALUE"), Column.left("FROM"));
    for (PolicySetting each : policy.settings()) {
      table.row(
          Enums.word(each.setting()),
          value(each.setting(), each.values()),
          // Scripts rely on `vm` for the settings of a group.
          !session.script() && policy.ofGroup().contains(each.setting())
              ? "group"
              : Enums.word(each.origin()));
    }
    session.answer(policy, table, "");
    if (!session.script()) {
      session.also(policy.notes().stream().map(note -> "note: " + note).toList());
    }
  }

  static void rules(Session session, List<HostRule> rules) {
    List<String> lines = new ArrayList<>();
    for (HostRule rule : rules) {
      lines.add("rule for the domains of " + rule.libvirt());
      if (rule.settings().stream()
          .noneMatch(
              each -> each.setting() == ProtectionSetting.DIRECT && !each.values().isEmpty())) {
        add(lines, "pool", rule.pool());
      }
      for (PolicySetting each : rule.settings()) {
        if (!each.values().isEmpty()) {
          add(lines, Enums.word(each.setting()), value(each.setting(), each.values()));
        }
      }
      if (!rule.except().isEmpty()) {
        add(lines, "except", String.join(", ", rule.except()));
      }
      rule.covered().forEach(vm -> lines.add("covered " + vm.vm() + overrides(vm)));
      rule.pending()
          .forEach(name ->
              lines.add("pending %s: upkeep protects it, or reports why not".formatted(name)));
      rule.skipped().forEach(each -> lines.add("skipped " + each));
      rule.excepted().forEach(name -> lines.add("excepted " + name));
      rule.unmatched().forEach(pattern -> lines.add(unmatched(pattern)));
      if (rule.problem() != null) {
        lines.add("! its domains cannot be listed: " + rule.problem());
      }
    }
    if (rules.isEmpty()) {
      lines.add("no rule yet: varve vm protect --all --direct --keep 7d --to repo::NAME");
    }
    session.answer(rules, lines);
    if (rules.stream().anyMatch(rule -> rule.problem() != null)) {
      session.exitWith(ExitCode.ERROR);
    }
  }

  private static void add(List<String> lines, String name, String value) {
    lines.add("  %-12s  %s".formatted(name, value));
  }

  private static String overrides(VmPolicy vm) {
    String own =
        vm.settings().stream()
            .filter(each ->
                each.origin() == SettingOrigin.VM && each.setting() != ProtectionSetting.DISKS)
            .map(each -> Enums.word(each.setting()) + " " + value(each.setting(), each.values()))
            .collect(Collectors.joining("; "));
    return own.isEmpty() ? "" : ", with its own " + own;
  }

  static String unmatched(String pattern) {
    return "note: --except %s matches no domain".formatted(ShellWord.of(pattern));
  }

  static String change(SettingChange change) {
    ProtectionSetting name = change.setting();
    return "%s: %s -> %s"
        .formatted(Enums.word(name), value(name, change.from()), value(name, change.to()));
  }

  private static String value(ProtectionSetting name, List<String> values) {
    return Setting.of(name).display(values);
  }
}
