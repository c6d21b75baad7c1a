// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static io.varve.ops.life.SettingsBed.SAFE;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.protection.PolicySetting;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectVmGroup;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.SettingOrigin;
import io.varve.api.protection.ShowPolicy;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.ops.policy.Setting;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/// Each setting keeps its value and its origin through both kinds of restore, whether a VM, a group
/// or the rule has it. A subject that cannot have it has no field for it.
@Tag("slow")
final class SettingSurvivalTest {
  /// @param field of a request
  /// @param shown the values that `--show` prints
  private record Sample(String field, Object value, List<String> shown, boolean inPlace) {
    Sample(String field, String value) {
      this(field, value, List.of(value), false);
    }

    Map<String, Object> request(Map<String, ?> others) {
      Map<String, Object> fields = new HashMap<>(others);
      fields.put(field, value);
      return fields;
    }

    boolean isFieldOf(Class<? extends Record> request) {
      return Stream.of(request.getRecordComponents()).anyMatch(it -> it.getName().equals(field));
    }
  }

  /// A new setting does not compile without its case.
  private static Sample sample(ProtectionSetting name) {
    List<String> yes = List.of("yes");
    List<String> both = List.of("repo::other", SAFE);
    return switch (name) {
      case DISKS -> new Sample("leaveDisks", true, List.of("in-place"), true);
      case KEEP -> new Sample("keep", "9d,2w");
      case AT -> new Sample("at", "02:30");
      case QUIESCE -> new Sample("quiesce", true, yes, false);
      case TO -> new Sample("to", both, both, false);
      case DEST_KEEP -> new Sample("destKeep", "30d");
      case AWAY -> new Sample("away", List.of("14d"), List.of("14d"), false);
      case TEST_BOOT -> new Sample("testBoot", "3d");
      case PATTERN -> new Sample("pattern", "login:");
      case EXCLUDE -> new Sample("exclude", List.of("vdb"), List.of("vdb"), true);
      case TAKE_IN -> new Sample("takeIn", "auto");
      case BITMAPS -> new Sample("bitmaps", true, yes, true);
      case DIRECT -> new Sample("direct", true, yes, true);
      case PLAIN_MIRROR -> new Sample("plainMirror", true, yes, true);
    };
  }

  @TempDir(factory = MemoryFolder.class)
  Path folder;

  private final Map<String, SettingOrigin> origins = new TreeMap<>();

  @ParameterizedTest
  @EnumSource(ProtectionSetting.class)
  void aSettingSurvivesBothRestoresWithItsOrigin(ProtectionSetting name) throws IOException {
    Sample sample = sample(name);
    Setting.Scope scope = Setting.of(name).scope();
    // The disks of a group are in a pool.
    boolean ofGroup = scope != Setting.Scope.VM && !sample.inPlace;
    assertThat(sample.isFieldOf(ProtectVmGroup.class)).isEqualTo(ofGroup);
    assertThat(sample.isFieldOf(ProtectHost.class)).isEqualTo(scope == Setting.Scope.RULE);

    try (SettingsBed bed = new SettingsBed(folder)) {
      if (name == ProtectionSetting.TO) {
        bed.addRepository("other");
      }
      Map<String, Object> rule = new HashMap<>(Map.of("keep", "7d", "to", List.of(SAFE)));
      if (name == ProtectionSetting.PATTERN) {
        rule.put("testBoot", "1w");
      }
      bed.host.rule(rule);

      SimulatedDomain own = bed.host.define("own");
      if (name == ProtectionSetting.EXCLUDE) {
        own.files.put("vdb", bed.host.image());
      }
      bed.host.protect(
          bed.host.address("own"),
          sample.request(Map.of("pool", "main", "leaveDisks", sample.inPlace)));
      origins.put("own", name == ProtectionSetting.DISKS ? SettingOrigin.RULE : SettingOrigin.VM);
      if (ofGroup) {
        for (String vm : List.of("app", "db")) {
          bed.host.define(vm);
          bed.host.protect(bed.host.address(vm), Map.of("pool", "main"));
          origins.put(vm, SettingOrigin.VM);
        }
        bed.host.call(
            ProtectionOperations.PROTECT_GROUP,
            sample.request(Map.of("vms", List.of("app", "db"))));
      }
      // The rule does not have the value yet, so it cannot hide its loss.
      restoreAlone(bed, name, ofGroup ? List.of("own", "app") : List.of("own"));

      if (scope == Setting.Scope.RULE) {
        bed.host.define("heir");
        bed.host.rule(sample.request(Map.of()));
        origins.put("heir", SettingOrigin.RULE);
        restoreAlone(bed, name, List.of("heir"));
      }

      bed.host.upkeep();
      bed.loseHost();
      if (name == ProtectionSetting.TO) {
        bed.addRepository("other");
      }
      bed.restoreHost();
      if (name == ProtectionSetting.EXCLUDE) {
        assertThat(bed.host.libvirt.find("own").files).containsOnlyKeys("vda");
        return;
      }
      assertSurvives(bed, name);

      if (scope == Setting.Scope.RULE) {
        bed.host.rule(
            name == ProtectionSetting.KEEP
                ? rule
                : Map.of("unset", List.of(Setting.of(name).word())));
        assertThat(bed.setting("heir", name).values()).isNotEqualTo(sample.shown);
        origins.remove("heir");
        assertSurvives(bed, name);
      }
    }
  }

  private void restoreAlone(SettingsBed bed, ProtectionSetting name, List<String> vms)
      throws IOException {
    assertSurvives(bed, name);
    bed.host.upkeep();
    for (String vm : vms) {
      boolean inPlace = bed.setting(vm, ProtectionSetting.DISKS).values().contains("in-place");
      if (name == ProtectionSetting.EXCLUDE) {
        // Only a domain that has survived still has the disk.
        bed.host.ops.varve().vms().delete(vm, new VmDeleteSpec(Duration.ZERO, false));
        Files.delete(bed.host.libvirt.find(vm).files.get("vda"));
      } else {
        bed.delete(vm);
      }
      bed.restore(vm, inPlace);
    }
    bed.host.upkeep();
    assertSurvives(bed, name);
  }

  private void assertSurvives(SettingsBed bed, ProtectionSetting name) {
    origins.forEach((vm, origin) -> {
      PolicySetting found = bed.setting(vm, name);
      // An exclusion is shown with its file.
      assertThat(found.values().stream().map(value -> value.replaceFirst(" \\(.*", "")))
          .as(vm)
          .containsExactlyElementsOf(sample(name).shown);
      assertThat(found.origin()).as(vm).isEqualTo(origin);
      assertThat(
              bed.host
                  .ops
                  .call(ProtectionOperations.SHOW_POLICY, new ShowPolicy(vm))
                  .ofGroup()
                  .contains(name))
          .as(vm)
          .isEqualTo(vm.equals("app") || vm.equals("db"));
    });
  }
}
