// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import io.varve.api.vm.CloneVm;
import io.varve.ops.io.Tool;
import io.varve.testkit.Tools;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.zip.GZIPOutputStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// mtools reads the seeds, and fsck.fat checks them.
class SeedsTest {
  private static final String KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A".repeat(43);

  private static final String CARD = "version: 2\nethernets: {eth0: ";

  @TempDir Path folder;
  private final List<String> warnings = new ArrayList<>();

  private Seeds seeds(String userData, String keys, String network, String first) {
    return new Seeds(
        CloneVm.of("debian", "v1", "web")
            .count(2)
            .userData(userData)
            .sshKeys(keys)
            .networkConfig(network)
            .firstAddress(first)
            .build(),
        List.of("web_a-1", "web_a-2"),
        warnings::add);
  }

  private static String card(String address) {
    return CARD + "{addresses: [" + address + "]}}";
  }

  private static String run(String name, Object... arguments) throws IOException {
    return Tool.at(Tools.require(name)).must(arguments);
  }

  private String read(Seeds seeds, String file) throws IOException {
    Path image = Files.write(folder.resolve("seed"), seeds.image("web_a-2"));
    assertThat(run("fsck.fat", "-n", image)).hasLineCount(2);
    return run("mtype", "-i", image, "::" + file);
  }

  @Test
  void aSeedHasTheValuesOfItsClone() throws IOException {
    String large = "#!/bin/sh\n" + "echo größer\n".repeat(13_000);
    Seeds seeds =
        seeds(
            large,
            KEY + " ann's\r\n",
            CARD + "{addresses: [${address}], a: ${name}}}\r\n",
            "10.0.0.255/16");
    assertThat(read(seeds, "user-data")).isEqualTo(large);
    assertThat(read(seeds, "network-config"))
        .isEqualTo(CARD + "{addresses: [10.0.1.0/16], a: web-a-2}}\n");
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
        "Content-Type: text/x-shellscript\nMIME-Version: 1.0\n\n#!/bin/sh",
        "#cloud-config-archive\n- 'a: b'"
      })
  void leavesOtherFormatsAlone(String text) {
    assertThat(new UserData(text, warnings::add).text()).isEqualTo(text);
  }

  @ParameterizedTest
  @CsvSource({
    "echo hunter2,,,, not a YAML mapping",
    "'a:\n\tb: hunter2',,,, line 2",
    "'#cloud-config\na: [hunter2\nb: c',,,, line 3",
    "'a: hunter2: b',,,, not valid YAML",
    "'a: hunter2\t\nb: c',,,, line 1",
    "'a: {{ hunter2 }}',,,, not valid YAML",
    "'a: [test, hunter2, =, b]',,,, not valid YAML",
    "'a: *hunter2',,,, not valid YAML",
    "'a: !hunter2 b',,,, not valid YAML",
    "'a: !!int hunter2',,,, not valid YAML",
    "'a: b\n---\nc: hunter2',,,, not valid YAML",
    "'## template: jinja\n#cloud-config\na: {{ b }}: hunter2',,,, line 3",
    "'#cloud-config-archive\n- content: \"a: [hunter2\"',,,, entry 1",
    "'Content-Type: multipart/mixed\n\nhunter2',,,, MIME-Version",
    "'MIME-Version: 1.0\nContent-Type: multipart/mixed; boundary=a\n\n--b\n\nhunter2',,,, no part",
    ", ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAA hunter2,,, cut off",
    ", ssh-rsa AAAAB3NzaC1yc2EAAAADAQAB hunter2,,, cut off",
    ",, a: hunter2,, version",
    ",, 'version: 2\nethernets: {a: {match: {macaddress: 52:54:00:12:34:56}}}',, MAC",
    ",, 'network: {version: 2, bridges: {a: {macaddress: 52:54:00:12:34:5a}}}',, MAC",
    ",, 'version: 1\nconfig: [{type: physical, mac_address: 52:54:00:12:34:5a}]',, MAC",
    ",, 'version: 2\na: ${address}', 10.0.0.1/24, need each other",
    ", BEGIN PRIVATE KEY hunter2,,, private key",
    ", ssh-rsa AAAAhunter2,,, not public keys",
    ",, a: ${hunter2},, unknown variable",
    ",, @${address},, need each other",
    ",, a: $address,, unknown variable",
    ",, @${address}/24, 10.0.0.1/24, already includes",
    ",,, 10.0.0.1/24, need each other",
    ",, @${address}, 10.0.0.254/24, subnet",
    ",, @${address}, 10.0.0.1, prefix length",
    ",, @${address}, 10.0.0.300/24, prefix length"
  })
  void refusesBadInputWithoutQuotingIt(
      String userData, String keys, String network, String first, String reason) {
    String config =
        network != null && network.startsWith("@") ? card(network.substring(1)) : network;
    assertThatThrownBy(() -> seeds(userData, keys, config, first))
        .isInstanceOf(ApiException.class)
        .hasMessageContaining(reason)
        .hasMessageNotContaining("hunter2");
  }

  @Test
  void warnsOfSettingsThatAllClonesWouldShare() {
    seeds("#cloud-config\nhostname: a\npreserve_hostname: false\n", null, null, null);

    assertThat(warnings).singleElement().asString().contains("host names");
  }

  @ParameterizedTest
  @CsvSource({
    "'users: [{name: ann}]\nruncmd: [rm default]', default user",
    "'users: [default]\nusers: [ann]', default user",
    "'# no default user\nusers:\n- name: ann', default user",
    "allow_public_ssh_keys: false, allow no login",
    "'ssh_authorized_keys:\n- ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAA\n  AAAA', cut off",
    "ssh_authorized_keys: a, would ignore",
    "network: {version: 2}, ignores"
  })
  void refusesUserDataThatLeavesTheClonesUnreachable(String userData, String reason) {
    assertThatThrownBy(() -> seeds(userData, KEY, null, null))
        .isInstanceOf(ApiException.class)
        .hasMessageContaining(reason);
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
    "'{a: b, hostname: c}', host names",
    "'a: &a {hostname: b}\n<<: *a', host names",
    "'write_files: [{path: /etc/machine-id, content: a}]', machine IDs",
    "'#include\nfile:///a', cannot check"
  })
  void warnsOfOtherSpellingsThatDefeatTheSeed(String userData, String warning) {
    seeds(userData, KEY, null, null);
    assertThat(warnings).anyMatch(each -> each.contains(warning));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "users: [ann, default]",
        "users: 'ann, default'",
        "a: \"\\/\t\" #\tb\nc: |\n  d\te",
        "{users: [ann], user: {name: bob}}",
        "{users: [ann], disable_root: false}",
        "users: [{name: ann, ssh-authorized-keys: [KEY]}]",
        "runcmd:\n- |\n  hostname: a\n  users: b"
      })
  void aKeyThatOpensAnAccountIsNoReasonToWarn(String config) {
    assertThat(
            seeds("#cloud-config\n" + config.replace("KEY", KEY), KEY, null, null).setsHostName())
        .isTrue();
    assertThat(warnings).isEmpty();
  }

  private static String mime(String second) throws IOException {
    ByteArrayOutputStream packed = new ByteArrayOutputStream();
    try (GZIPOutputStream out = new GZIPOutputStream(packed)) {
      out.write(("#cloud-config\n" + second).getBytes(StandardCharsets.UTF_8));
    }
    return """
    From nobody Fri Jan  1 00:00:00 2027
    Content-Type: multipart/mixed;
     boundary="==1=="
    MIME-Version: 1.0

    --==1==
    Content-Type: text/cloud-config; charset="utf-8"

    users: [default]
    --==1==
    Content-Type: application/x-gzip
    Content-Transfer-Encoding: base64

    %s
    --==1==--
    """
        .formatted(Base64.getEncoder().encodeToString(packed.toByteArray()));
  }

  @Test
  void mergesTheDecodedPartsOfAMimeArchive() throws IOException {
    seeds(mime("users: [ann]\nmerge_how: list(append)+dict(recurse_array)"), KEY, null, null);
    assertThat(warnings).isEmpty();
    assertThat(seeds(mime("hostname: a"), KEY, null, null).setsHostName()).isFalse();
    assertThatThrownBy(() -> seeds(mime("users: [ann]"), KEY, null, null))
        .hasMessageContaining("default user");
    assertThatThrownBy(() -> seeds(mime("a: ["), null, null, null)).hasMessageContaining("part 2");
  }

  @Test
  void claimsNoIdentityThatOnlyTheGuestKnows() {
    String template = "## template: jinja\n#cloud-config\nhostname: {{ v1.instance_id }}";
    assertThat(seeds(template, null, null, null).setsHostName()).isFalse();
    assertThat(seeds("#include\nfile:///a", null, null, null).setsHostName()).isFalse();
    assertThat(seeds(null, null, "config: disabled", null).setsNetwork()).isFalse();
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
            () -> seeds(null, null, card("10.0.0.1/24") + " # ${address}", "10.0.0.1/24"))
        .hasMessageContaining("need each other");
    assertThatThrownBy(() -> seeds(null, null, "# dhcp4: true\n" + card("10.0.0.1/24"), null))
        .hasMessageContaining("collide");
  }
}
