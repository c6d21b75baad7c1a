// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.selftest;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.cli.demo.BootListing;
import io.varve.testkit.ToolRun;
import io.varve.testkit.Tools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class GuestDiskTest {
  private static final int NEXT_SLOT = GuestDisk.RING_OFFSET + GuestDisk.BLOCK;

  @Test
  void theMachineCodeIsThatOfTheSource(@TempDir Path folder) throws IOException {
    Assumptions.assumeTrue(System.getProperty("os.arch").equals("amd64"), "needs an x86 assembler");
    Tools.require("as");
    Tools.require("ld");
    String listing = GuestDisk.listing();
    Files.writeString(
        folder.resolve("guest.s"),
        ".intel_syntax noprefix\n.code16\n" + listing.replaceAll("(?m)^(\\p{XDigit}{2} )+", ""));
    for (String line :
        List.of(
            "as --32 -o guest.o guest.s",
            "ld -m elf_i386 -Ttext=0x7c00 -e 0x7c00 --oformat binary -o guest guest.o")) {
      ToolRun.of(List.of(line.split(" ")), folder, "").ok();
    }

    assertThat(BootListing.load(listing))
        .startsWith(Arrays.copyOf(Files.readAllBytes(folder.resolve("guest")), 510));
  }

  /// The code, the last number, the guest's count of damaged blocks, and the ends of the ring.
  @ParameterizedTest
  @ValueSource(
      ints = {
        7,
        512,
        520,
        GuestDisk.RING_OFFSET,
        NEXT_SLOT + GuestDisk.BLOCK,
        GuestDisk.RING_OFFSET + GuestDisk.RING_BYTES - 1
      })
  void oneWrongBitFailsTheCheck(int offset) throws IOException {
    byte[] image = GuestDisk.create();
    image[offset] ^= 1;

    assertThatThrownBy(() -> GuestDisk.verify(image)).isInstanceOf(CheckFailure.class);
  }

  @Test
  void aTruncatedDiskFailsTheCheck() {
    assertThatThrownBy(() -> GuestDisk.verify(Arrays.copyOf(GuestDisk.create(), 1 << 20)))
        .isInstanceOf(CheckFailure.class);
  }

  @Test
  void theWriteOfTheNextBlockMayBeTorn() throws IOException {
    byte[] image = GuestDisk.create();
    image[NEXT_SLOT] ^= 1;

    assertThat(GuestDisk.verify(image).last()).isEqualTo(GuestDisk.INITIAL);
  }
}
