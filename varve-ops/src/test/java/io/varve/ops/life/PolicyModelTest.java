// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static io.varve.api.protection.ProtectionSetting.AT;
import static io.varve.api.protection.ProtectionSetting.DEST_KEEP;
import static io.varve.api.protection.ProtectionSetting.KEEP;
import static io.varve.api.protection.ProtectionSetting.QUIESCE;
import static io.varve.api.protection.ProtectionSetting.TEST_BOOT;
import static io.varve.api.protection.ProtectionSetting.TO;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.protection.PolicySetting;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.SettingOrigin;
import io.varve.api.relocate.RelocateOperations;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.ops.Enums;
import io.varve.ops.OpsBed;
import io.varve.testkit.Effort;
import io.varve.testkit.MemoryFolder;
import io.varve.testkit.Seed;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Applies random changes of the rule, of single VMs and of their disks, and the fixes that
/// `status` gives. After each, every VM shows the policy of a simple model. `-Dvarve.iterations=N`
/// runs N sequences.
@Tag("slow")
final class PolicyModelTest {
  private static final int STEPS = Effort.scale(60);
  private static final List<String> VMS = List.of("owned", "mirrored");

  /// The first value of each is the default, except for the retention.
  private static final Map<ProtectionSetting, List<String>> CHOICES =
      new EnumMap<>(
          Map.of(
              KEEP, List.of("3d", "7d", "4h"),
              AT, List.of("00:00", "02:00", "03:00"),
              QUIESCE, List.of("false", "true"),
              TO, List.of("none", "usb", "spare"),
              DEST_KEEP, List.of("unset", "30d", "all"),
              TEST_BOOT, List.of("never", "1w")));

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private final List<String> log = new ArrayList<>();
  private final Map<ProtectionSetting, String> rule = new EnumMap<>(ProtectionSetting.class);
  private final Map<String, Model> vms = new TreeMap<>();
  private PolicyBed bed;
  private RandomGenerator random;

  private static final class Model {
    final Map<ProtectionSetting, String> own = new EnumMap<>(ProtectionSetting.class);
    final Set<Path> excluded = new HashSet<>();
    boolean off;

    /// Its `--to none` has stopped a destination of the rule.
    boolean refusesDestinations;
  }

  @Test
  void theShownPolicyIsThatOfTheModel() throws IOException {
    long first = Seed.forTest("policies").value();
    for (long life = 0; life < Long.getLong("varve.iterations", 1); life++) {
      Seed seed = new Seed(first + life);
      random = seed.random(1);
      try (PolicyBed opened = new PolicyBed(root.resolve("life-" + life))) {
        bed = opened;
        begin();
        for (int i = 0; i < STEPS; i++) {
          step(pick(VMS));
          VMS.forEach(this::compare);
        }
      } catch (RuntimeException | AssertionError e) {
        throw new AssertionError(String.join("\n", log) + "\nreproduce with " + seed + ": " + e, e);
      }
    }
  }

  private void begin() throws IOException {
    log.clear();
    rule.clear();
    for (String vm : VMS) {
      bed.define(vm);
      vms.put(vm, new Model());
    }
    bed.call(RelocateOperations.ADOPT_VM, Map.of("domain", bed.address("owned"), "pool", "main"));
    rule.put(KEEP, "7d");
    assertThat(bed.rule(Map.of("keep", "7d")).ok()).isTrue();
  }

  private <T> T pick(Collection<T> all) {
    return List.copyOf(all).get(random.nextInt(all.size()));
  }

  private void step(String name) throws IOException {
    Model vm = vms.get(name);
    ProtectionSetting setting = pick(CHOICES.keySet());
    String value = pick(CHOICES.get(setting));
    int kind = random.nextInt(12);
    log.add("%d: %s %s %s".formatted(kind, name, setting, value));
    switch (kind) {
      case 0, 1, 2 -> setRule(setting, value);
      case 3 -> {
        if (setting != KEEP) {
          bed.rule(Map.of("unset", List.of(Enums.word(setting))));
          rule.remove(setting);
          dropUnused(rule);
        }
      }
      case 4, 5, 6 -> setOwn(name, setting, value);
      case 7 -> {
        bed.protect(name, Map.of("unset", List.of(Enums.word(setting))));
        vm.own.remove(setting);
        vm.off = false;
      }
      case 8 -> {
        bed.call(ProtectionOperations.UNPROTECT, Map.of("vm", name));
        vm.own.clear();
        vm.off = true;
      }
      case 9 -> flipQuiesce(name);
      case 10 -> attachAndFollowAFix(name);
      default -> bed.upkeep();
    }
    for (Model each : vms.values()) {
      each.refusesDestinations &= each.own.containsKey(TO) && !isDefault(TO, rule.get(TO));
      // A time that has no effect loses its value.
      if (!applies(AT, effective(each))) {
        each.own.replace(AT, CHOICES.get(AT).getFirst());
      }
    }
  }

  private static Map<String, Object> field(ProtectionSetting setting, String value) {
    String name =
        setting == DEST_KEEP ? "destKeep" : setting == TEST_BOOT ? "testBoot" : Enums.word(setting);
    return Map.of(name, setting == TO ? List.of(value) : value);
  }

  private static boolean isDefault(ProtectionSetting setting, String value) {
    return value == null || (setting != KEEP && value.equals(CHOICES.get(setting).getFirst()));
  }

  private static boolean applies(ProtectionSetting setting, Map<ProtectionSetting, String> all) {
    return switch (setting) {
      case AT -> !all.get(KEEP).contains("4h");
      case DEST_KEEP -> !isDefault(TO, all.get(TO));
      default -> true;
    };
  }

  private static void dropUnused(Map<ProtectionSetting, String> all) {
    Map<ProtectionSetting, String> before = Map.copyOf(all);
    all.keySet().removeIf(setting -> !applies(setting, before));
  }

  private Map<ProtectionSetting, String> effective(Model vm) {
    Map<ProtectionSetting, String> all = new HashMap<>(rule);
    all.putAll(vm.own);
    all.computeIfPresent(KEEP, (_, keep) -> sum(keep, rule.get(KEEP)));
    if (!isDefault(TO, rule.get(TO)) && !vm.refusesDestinations) {
      all.put(
          TO,
          Stream.of(all.get(TO), rule.get(TO))
              .filter(to -> !isDefault(TO, to))
              .distinct()
              .sorted()
              .collect(Collectors.joining(" ")));
    }
    String ofRule = rule.get(DEST_KEEP);
    if (isDefault(DEST_KEEP, vm.own.get(DEST_KEEP))) {
      all.put(DEST_KEEP, ofRule);
    } else if (!isDefault(TO, rule.get(TO))) {
      all.put(
          DEST_KEEP,
          sum(vm.own.get(DEST_KEEP), isDefault(DEST_KEEP, ofRule) ? rule.get(KEEP) : ofRule));
    }
    return all;
  }

  /// Each retention has one term. A VM's own adds to the rule's.
  private static String sum(String own, String ofRule) {
    if (own.equals("all") || ofRule.equals("all")) {
      return "all";
    }
    if (own.endsWith("h") != ofRule.endsWith("h")) {
      return own.endsWith("h") ? own + "," + ofRule : ofRule + "," + own;
    }
    return Collections.max(
        List.of(own, ofRule),
        Comparator.comparing(term -> Integer.valueOf(term.replaceAll("\\D", ""))));
  }

  private void setRule(ProtectionSetting setting, String value) {
    if (isDefault(setting, value) || applies(setting, rule)) {
      bed.rule(field(setting, value));
      rule.put(setting, value);
      dropUnused(rule);
    } else {
      assertThat(OpsBed.refusal(() -> bed.rule(field(setting, value)))).contains("usage");
    }
  }

  private void setOwn(String name, ProtectionSetting setting, String value) {
    Model vm = vms.get(name);
    if (isDefault(setting, value) || applies(setting, effective(vm))) {
      bed.protect(name, field(setting, value));
      vm.own.put(setting, value);
      vm.refusesDestinations = setting == TO ? isDefault(TO, value) : vm.refusesDestinations;
      vm.off = false;
    } else {
      assertThat(OpsBed.refusal(() -> bed.protect(name, field(setting, value)))).contains("usage");
    }
  }

  /// Another command overrides a setting too.
  private void flipQuiesce(String name) {
    Model vm = vms.get(name);
    if (!vm.off) {
      String flipped = String.valueOf(!"true".equals(effective(vm).get(QUIESCE)));
      bed.call(ScheduleOperations.SET, Map.of("what", "vm:" + name, "quiesce", flipped));
      // Only a difference shows the edit, so the rule must see it before the next one.
      bed.rule(Map.of());
      vm.own.put(QUIESCE, flipped);
    }
  }

  /// The new disk may take the device of an excluded one.
  private void attachAndFollowAFix(String name) throws IOException {
    Model vm = vms.get(name);
    SimulatedDomain domain = bed.libvirt.find(name);
    String device = "vd" + (char) ('a' + domain.files.size());
    for (Map.Entry<String, Path> each : domain.files.entrySet()) {
      device =
          vm.excluded.contains(each.getValue()) && random.nextBoolean() ? each.getKey() : device;
    }
    if (vm.off) {
      return;
    }
    Path image = bed.image();
    domain.files.put(device, image);

    List<AttentionItem> found = bed.findings(FindingCode.DISK_UNCOVERED);
    assertThat(found).extracting(AttentionItem::subject).containsExactly(name);
    boolean exclude = random.nextBoolean();
    Fix fix = exclude ? found.getFirst().alternatives().getFirst() : found.getFirst().fix();
    log.add(fix.command());
    bed.follow(fix);
    if (exclude) {
      vm.excluded.add(image);
    }

    assertThat(bed.findings(FindingCode.DISK_UNCOVERED)).isEmpty();
    assertThat(bed.ops.varve().vms().show(name).excluded())
        .hasSize((int) domain.files.values().stream().filter(vm.excluded::contains).count());
  }

  private void compare(String name) {
    Model vm = vms.get(name);
    Map<ProtectionSetting, PolicySetting> shown = bed.policy(name);
    Map<ProtectionSetting, String> all = effective(vm);
    for (ProtectionSetting setting : CHOICES.keySet()) {
      String value = vm.off || !applies(setting, all) ? null : all.get(setting);
      boolean own = vm.own.containsKey(setting) && applies(setting, all);
      assertThat(shown.get(setting))
          .as(name)
          .isEqualTo(
              new PolicySetting(
                  setting,
                  isDefault(setting, value)
                      ? List.of()
                      : List.of(setting == QUIESCE ? new String[] {"yes"} : value.split(" ")),
                  own
                      ? SettingOrigin.VM
                      : isDefault(setting, value) ? SettingOrigin.DEFAULT : SettingOrigin.RULE));
    }
    assertThat(shown.get(ProtectionSetting.DISKS).values())
        .containsExactly(name.equals("owned") ? "in-pool" : "in-place");
    assertThat(shown.get(ProtectionSetting.EXCLUDE).values())
        .map(label -> Path.of(label.replaceAll(".*\\(|\\)", "")))
        .containsExactlyInAnyOrderElementsOf(vm.excluded);
  }
}
