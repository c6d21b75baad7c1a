// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.api.ApiException;
import io.varve.api.vm.CloneVm;
import io.varve.ops.io.Tool;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// mtools reads the seeds, and fsck.fat checks them.
class SeedsTest {
  private static final String KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A".repeat(43);

  @TempDir Path folder;
  private final List<String> warnings = new ArrayList<>();

  private Seeds seeds(String userData, String keys, String network, String first) {
    return new Seeds(
        new CloneVm("debian", "v1", "web", false, 2, userData, keys, network, first, false, false),
        List.of("web_a-1", "web_a-2"),
        warnings::add);
  }

  private static String run(String name, Object... arguments) throws IOException {
    Optional<Tool> tool = Tool.find(name, System.getenv("PATH"));
    assumeTrue(tool.isPresent() || Boolean.parseBoolean(System.getenv("CI")), "needs " + name);
    return tool.orElseThrow().must(arguments);
  }

  private String read(Seeds seeds, String file) throws IOException {
    Path image = Files.write(folder.resolve("seed"), seeds.image("web_a-2"));
    assertThat(run("fsck.fat", "-n", image)).hasLineCount(2);
    return run("mtype", "-i", image, "::" + file);
  }

  @Test
  void aSeedHasTheValuesOfItsClone() throws IOException {
    String large = "#!/bin/sh\n" + "echo größer\n".repeat(13_000);
    Seeds seeds = seeds(large, KEY + " ann's\r\n", "a: [${address}, ${name}]\r\n", "10.0.0.255/16");
    assertThat(read(seeds, "user-data")).isEqualTo(large);
    assertThat(read(seeds, "network-config")).isEqualTo("a: [10.0.1.0/16, web-a-2]\n");
    assertThat(read(seeds, "meta-data"))
        .contains("local-hostname: 'web-a-2'", "- '" + KEY + " ann''s'\n")
        .isNotEqualTo(read(seeds, "meta-data"));
    assertThat(warnings).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "\uFEFF#cloud-config\na: b\n",
        "#cloud-config\r\na: b\r\n",
        "\n #cloud-config\na: b\n",
        "\uFEFFa: b\r\n"
      })
  void repairsUserDataAsPeopleSaveIt(String text) throws IOException {
    assertThat(read(seeds(text, null, null, null), "user-data")).isEqualTo("#cloud-config\na: b\n");
    assertThat(warnings).hasSize(text.contains("#") ? 0 : 1);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "## template: jinja\n{% x %}",
        "Content-Type: multipart/mixed\n",
        "#cloud-config-archive\n- a"
      })
  void leavesOtherFormatsAlone(String text) {
    assertThat(SeedText.userData(text, warnings::add)).isEqualTo(text);
  }

  @ParameterizedTest
  @CsvSource({
    "echo hunter2,,,, not a YAML key",
    "'a:\n\tb: hunter2',,,, line 2",
    ", BEGIN PRIVATE KEY hunter2,,, private key",
    ", ssh-rsa AAAAhunter2,,, not public keys",
    ",, a: ${hunter2},, unknown variable",
    ",, a: ${address},, need each other",
    ",, a: $address,, unknown variable",
    ",, a: ${address}/24, 10.0.0.1/24, already includes",
    ",,, 10.0.0.1/24, need each other",
    ",, a: ${address}, 10.0.0.254/24, subnet",
    ",, a: ${address}, 10.0.0.1, prefix length",
    ",, a: ${address}, 10.0.0.300/24, prefix length"
  })
  void refusesBadInputWithoutQuotingIt(
      String userData, String keys, String network, String first, String reason) {
    assertThatThrownBy(() -> seeds(userData, keys, network, first))
        .isInstanceOf(ApiException.class)
        .hasMessageContaining(reason)
        .hasMessageNotContaining("hunter2");
  }

  @Test
  void warnsOfSettingsThatAllClonesWouldShare() {
    seeds(
        "#cloud-config\nhostname: a\npreserve_hostname: false\n",
        null,
        "addresses: [10.0.0.1/24]",
        null);
    assertThat(warnings)
        .satisfiesExactly(
            first -> assertThat(first).contains("host names"),
            second -> assertThat(second).contains("collide"));
  }

  @Test
  void countsIpv6Addresses() {
    assertThat(AddressRange.of("2001:db8::ffff/64", 2)).endsWith("2001:db8:0:0:0:0:1:0/64");
  }

  @ParameterizedTest
  @CsvSource({
    "preserve_hostname: yes, host names",
    "ssh_deletekeys: no, SSH host keys",
    "\"fqdn\" : a.example, host names",
    "'  a: b\n  hostname: c', host names",
    "'## template: jinja\n#cloud-config\nssh_keys:\n  a: b', SSH host keys",
    "'vendor_data:\n  enabled: false', machine IDs",
    "'# no default user\nusers:\n- name: ann', default user"
  })
  void warnsOfOtherSpellingsThatDefeatTheSeed(String userData, String warning) {
    seeds(userData, KEY, null, null);
    assertThat(warnings).anyMatch(each -> each.contains(warning));
  }

  @Test
  void aTemplatedOrNestedHostNameIsNoReasonToWarn() {
    seeds(
        """
        ## template: jinja
        #cloud-config
        fqdn: {{ v1.local_hostname }}.example
        a:
          hostname: b
        """,
        null,
        null,
        null);
    assertThat(warnings).isEmpty();
  }

  @Test
  void aCommentDoesNotGiveTheClonesTheirAddresses() {
    assertThatThrownBy(
            () -> seeds(null, null, "addresses: [10.0.0.1/24] # ${address}", "10.0.0.1/24"))
        .hasMessageContaining("need each other");
    seeds(null, null, "# dhcp4: true\naddresses: [10.0.0.1/24]", null);
    assertThat(warnings).singleElement().asString().contains("collide");
  }
}
