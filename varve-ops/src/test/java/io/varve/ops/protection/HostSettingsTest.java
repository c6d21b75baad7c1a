// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import io.varve.api.protection.ProtectHost;
import io.varve.ops.json.ApiJson;
import io.varve.ops.policy.RequestSettings;
import io.varve.ops.policy.Setting;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// Stored settings are untrusted.
class HostSettingsTest {
  private static final String VALID =
      """
      {"format":1,"host":"kvm\\u001b1","via":"vault","domain":"00000000-0000-0000-0000-000000000001",
       "policy":{"keep":["7d"]},"later":true}
      """;

  @Test
  void controlCharactersAndUnknownFieldsAreDropped() {
    HostSettings settings = HostSettings.parse(VALID);
    assertThat(settings.host()).isEqualTo("kvm 1");
    assertThat(settings.values(Setting.KEEP)).containsExactly("7d");
    assertThat(settings.networks()).isEmpty();
    assertThat(settings.schedules()).isEmpty();
    assertThat(settings.inherits(Setting.KEEP)).isFalse();
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          "format":1   | "format":2
          "via"        | "other"
          00000000-    | ../../../
          ["7d"]       | null
          ["7d"]       | [null]
          "later":true | "networks":[{}]
          "later":true | "hooks":3
          "later":true | "schedules":[{"scope":"disk"}]
          true}        | true
          """)
  void anInvalidTextIsRefused(String part, String replacement) {
    assertThatIllegalArgumentException()
        .isThrownBy(() -> HostSettings.parse(VALID.replace(part, replacement)));
  }

  @Test
  void aRuleKeepsTheJsonWhoseHashIsItsVersion() {
    String stored =
        """
        {"libvirt":"qemu:///system","except":["t*"],"keep":"24h,7d","to":["usb","repo::a"],\
        "destKeep":"all","testBoot":"1w","pattern":"none","pool":"main","at":null,"quiesce":true,\
        "bitmaps":null,"plainMirror":false,"dryRun":false,"unset":[],"away":["14d","usb=3d"]}\
        """;
    ProtectHost rule = ApiJson.read(stored, ProtectHost.class);

    assertThat(ApiJson.compact(RequestSettings.withSettings(rule, RequestSettings.of(rule))))
        .isEqualTo(stored);
  }

  private static HostSettings withRuleKeeping(String destKeep) {
    return HostSettings.parse(
        """
        {"format": 1, "host": "kvm1", "via": "repo::usb", "policy": {},
         "domain": "00000000-0000-0000-0000-000000000001",
         "rule": {"keep": "7d", "to": ["repo::usb"], "destKeep": "%s"}}
        """
            .formatted(destKeep));
  }

  @Test
  void anOutdatedRetentionIsLiftedInTheRuleToo() {
    HostSettings earlier = withRuleKeeping("1");

    assertThat(earlier.hasRetentionOf(withRuleKeeping("1"))).isTrue();
    assertThat(earlier.hasRetentionOf(withRuleKeeping("10"))).isFalse();
    assertThat(earlier.keepingAllAtDestinations().rule()).isEqualTo(withRuleKeeping("all").rule());
  }
}
