// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A domain that boots from the network, with UEFI variables and a TPM, judged by libvirt.
@Tag("libvirt")
class DisklessDomainIT {
  @Test
  void comesBackWithItsDefinitionAndFirmwareState() throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.start();
        MirrorBed old = new MirrorBed(daemon);
        MirrorBed fresh = new MirrorBed(daemon)) {
      old.define(VirtInstall.UEFI.withTpm(), "pxe", "");
      old.define(VirtInstall.UEFI, "unused", "");
      old.host.repository();
      old.virsh("start pxe --paused");
      old.ok("vm protect %s --keep 7d --pool p --to repo::store".formatted(old.address("pxe")));
      old.ok("vm protect --all --keep 7d --pool p --to repo::store --libvirt " + daemon.uri());
      old.virsh("destroy pxe");
      old.host.passHours(24);
      old.ok("upkeep");
      old.ok("status");
      assertThat(old.fails("vm clone pxe copy")).contains("has no disks");
      assertThat(old.fails("vm adopt " + old.address("pxe") + " --pool p --yes"))
          .contains("has no disks");
      String uuid = old.virsh("domuuid pxe");
      byte[] variables = Files.readAllBytes(daemon.variables("pxe"));
      byte[] tpm = Files.readAllBytes(daemon.tpmState("pxe"));
      old.virsh("undefine pxe --nvram; undefine unused --nvram");

      fresh.host.repository(old.host.folder + "/store");
      String options = " --pool p --yes --libvirt " + daemon.uri();
      assertThat(fresh.ok("vm restore repo::store --all --drill" + options)).contains("disks-only");
      fresh.ok("vm restore repo::store --all --take-over" + options);

      assertThat(fresh.virsh("list --all --name").strip().lines()).containsOnly("pxe", "unused");
      assertThat(fresh.virsh("domuuid pxe")).isEqualTo(uuid);
      assertThat(fresh.virsh("domblklist pxe")).isBlank();
      assertThat(daemon.variables("pxe")).hasBinaryContent(variables);
      assertThat(daemon.tpmState("pxe")).hasBinaryContent(tpm);
      fresh.virsh("start pxe --paused");
      fresh.host.passHours(24);
      fresh.ok("upkeep");
      fresh.ok("status");
      fresh.ok("backup check store");
    }
  }
}
