// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

/// A self-checking guest on CephFS through a power cut of all hosts, and a VM with UEFI and a TPM
/// through a takeover during which no libvirtd answers.
@EnabledIfSystemProperty(named = "varve.iterations", matches = "\\d+")
@Tag("cluster")
class ClusterOutagesIT {
  private static final String DOMAIN = "6b0e7a52-1c3f-4d7e-8a41-52f0c9d3be17";
  private static final String VARIABLES = "/var/lib/libvirt/qemu/nvram/secure_VARS.fd";
  private static final String TPM = "/var/lib/libvirt/swtpm/" + DOMAIN + "/tpm2";
  private static final String MARK = "written by the guest";

  @TempDir Path folder;
  private Hosts hosts;

  @Test
  void everyVmThatShouldRunComesBack() throws IOException {
    try (Hosts bed = new Hosts(folder, Duration.ofHours(1))) {
      hosts = bed;
      Guest guest = new Guest(hosts);
      try {
        new GuideRun(hosts, guest).createCluster();
        hosts
            .patiently(() -> hosts.api(1, "PUT", "/pools/main/settings", "{'takeoverDelay':3600}"))
            .ok();
        guest.define(1);
        Guest.addDisk(hosts, 1, Guest.VM);
        hosts.post(2, "/vms/shop/start", "{}");
        hosts.patiently(() -> hosts.api(3, "PUT", "/vms/shop/settings", "{'restart':'on'}")).ok();
        guest.awaitWriting(1);
        new Outages(hosts, List.of(), guest).cutPower();
        guest.awaitOnlyCopy();
        guest.stop();
        takeOverFirmware();
        run(3, "varve doctor main --deep");
      } catch (IOException | RuntimeException | AssertionError e) {
        throw new AssertionError("evidence in %s: %s".formatted(hosts.saveEvidence(), e), e);
      }
    }
  }

  private String run(int host, String command) throws IOException {
    return hosts.patiently(() -> hosts.shell(host, command)).ok().out();
  }

  private void takeOverFirmware() throws IOException {
    Files.writeString(
        folder.resolve("secure.xml"),
        """
        <domain type='qemu'>
          <name>secure</name><uuid>%s</uuid><memory unit='MiB'>64</memory>
          <os>
            <type arch='x86_64' machine='pc'>hvm</type>
            <loader readonly='yes' type='pflash'>/usr/share/OVMF/OVMF_CODE.fd</loader>
            <nvram template='/usr/share/OVMF/OVMF_VARS.fd'>%s</nvram>
          </os>
          <features><acpi/></features>
          <devices><tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm></devices>
        </domain>
        """
            .formatted(DOMAIN, VARIABLES));
    // With an existing directory, libvirt does not manufacture the TPM, which needs a CA.
    run(2, "mkdir -p " + TPM + " && virsh define secure.xml");
    Guest.addDisk(hosts, 2, "secure");
    run(2, "virsh start --paused secure");
    run(2, "printf '%s' >%s/tpm2-99.mark".formatted(MARK, TPM));
    run(2, "printf '%s' | dd of=%s bs=1 seek=50000 conv=notrunc".formatted(MARK, VARIABLES));
    hosts.await(
        "a copy with both marks",
        () ->
            hosts
                .shell(
                    2,
                    "for f in /mnt/pool/main/firmware/*; do grep -ao '%s' $f | wc -l; done"
                        .formatted(MARK))
                .out()
                .contains("2"));
    hosts.await(
        "its record",
        () -> hosts.get(3, "/hosts/h2/takeover").at("/vms/0/host").asString("").equals("h3"));

    for (int host : Hosts.except(2)) {
      hosts.stop(host, "libvirtd");
    }
    hosts.bed.kill(2);
    hosts.await("the lease to expire", () -> hosts.isDown(2, 3));
    assertThat(hosts.patiently(() -> hosts.shell(3, "varve host takeover h2 --restart")).out())
        .contains("h3 cannot define it", "TPM state that were copied");
    for (int host : Hosts.except(2)) {
      hosts.bed.startLibvirt(host);
    }

    hosts.await("the restart", () -> record("secure").path("running").asBoolean(false));
    int host = Integer.parseInt(record("secure").path("host").asString().substring(1));
    assertThat(run(host, "cat " + TPM + "/tpm2-99.mark")).isEqualTo(MARK);
    assertThat(run(host, "ls " + TPM)).contains("tpm2-00.permall");
    run(host, "grep -q '%s' %s && virsh destroy secure".formatted(MARK, VARIABLES));
    assertThat(record(Guest.VM).path("shouldRun").asBoolean()).as("after virsh destroy").isFalse();
    hosts.boot(2);
    hosts.awaitCluster();
  }

  private JsonNode record(String vm) throws IOException {
    return hosts
        .read(3, "/cluster/vms")
        .valueStream()
        .filter(each -> each.path("name").asString().equals(vm))
        .findFirst()
        .orElseThrow();
  }
}
