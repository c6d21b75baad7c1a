// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/// A drill of real guests, each of which prints its own name.
@Tag("libvirt")
class DrillGuestsIT {
  private static final int DISK_BYTES = 1 << 20;

  /// A disk whose boot sector prints a line on the serial port, and halts.
  private static byte[] printing(String line) {
    HexFormat hex = HexFormat.of();
    ByteBuffer disk = ByteBuffer.allocate(DISK_BYTES);
    disk.put(hex.parseHex("baf803")); // mov dx, 0x3f8
    for (byte each : (line + "\n").getBytes(US_ASCII)) {
      disk.put((byte) 0xb0).put(each).put((byte) 0xee); // mov al, each; out dx, al
    }
    disk.put(hex.parseHex("f4ebfd")); // hlt, in a loop
    return disk.put(510, hex.parseHex("55aa")).array();
  }

  private static void ok(LibvirtBed bed, String command, Object... values) {
    bed.cli.ok(command.formatted(values).split(" "));
  }

  @Test
  void eachGuestBootsFromItsOwnBackup() throws IOException {
    try (LibvirtDaemon libvirt = LibvirtDaemon.start()) {
      LibvirtBed bed = new LibvirtBed(libvirt);
      Path scratch = Files.createDirectory(bed.folder.resolve("scratch"));
      LibvirtDaemon.give(scratch);
      ok(bed, "pool create scratch %s", scratch);
      Path password = Files.writeString(bed.folder.resolve("password"), "secret");
      ok(bed, "repo add usb %s --password-file %s", bed.folder.resolve("usb"), password);
      for (String vm : List.of("empty", "db", "app")) {
        byte[] disk = vm.equals("empty") ? new byte[DISK_BYTES] : printing("I am " + vm);
        ok(bed, "disk import p/%s %s", vm, Files.write(bed.folder.resolve(vm + ".raw"), disk));
        LibvirtDaemon.give(bed.file(vm));
        bed.define(vm, "<devices>" + LibvirtBed.diskXml(bed.file(vm), "vda") + "</devices>");
        ok(bed, "vm snapshot %s@nightly", vm);
        ok(bed, "backup create vm:%s usb --no-snapshot", vm);
      }

      String drill = "vm restore repo::usb --all --drill --pool scratch --timeout 20s --json";
      Cli.Result run =
          bed.cli.run((drill + " --pattern am.app --libvirt " + libvirt.uri()).split(" "));

      List<JsonNode> vms = run.json().get("vms").valueStream().toList();
      assertThat(vms)
          .extracting(vm -> vm.get("name").asString() + " " + vm.get("outcome").asString())
          .as(run.out())
          .containsExactly("app booted", "db not-booted", "empty not-booted");
      assertThat(vms.get(1).get("detail").asString()).endsWith("I am db");
      assertThat(vms.get(2).get("detail").asString()).doesNotContain("I am");
      assertThat(run.code()).isEqualTo(1);
    }
  }
}
