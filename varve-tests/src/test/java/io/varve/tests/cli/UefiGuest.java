// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static java.nio.charset.StandardCharsets.UTF_16LE;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assumptions;

/// The test guest as a UEFI domain with a TPM, which writes numbers to `vda` and `vdb`.
///
/// Its kernel is on `vdc`, and its boot entry only in its UEFI variables, so it boots only with
/// both.
final class UefiGuest {
  private static final Path TEMPLATE = Path.of("/usr/share/OVMF/OVMF_VARS_4M.fd");
  private static final String COMMAND_LINE =
      "initrd=\\initrd console=ttyS0 quiet no_timer_check agent=1 nap=200000 disks=2 ring=1024";

  /// After the headers of the firmware volume and of the variable store.
  private static final int FIRST_VARIABLE = 0x64;

  /// `EFI_GLOBAL_VARIABLE`
  private static final byte[] GLOBAL = HexFormat.of().parseHex("61dfe48bca93d211aa0d00e098032b8c");

  private UefiGuest() {}

  /// Defines the domain on new images in `folder`.
  static void define(LibvirtDaemon libvirt, String name, Path folder) throws IOException {
    if (!Files.exists(TEMPLATE) || !Files.exists(Path.of("/usr/bin/swtpm_setup"))) {
      assertThat(System.getenv("CI")).as("OVMF and swtpm are needed where CI is set").isNull();
      Assumptions.abort("no OVMF or swtpm: dev/install-test-tools --all");
    }
    QemuTools qemu = QemuTools.require();
    Path boot = Files.createDirectories(folder.resolve("boot"));
    for (String file : List.of("vmlinuz", "initrd")) {
      Files.copy(libvirt.images().resolveSibling(file), boot.resolve(file));
    }
    qemu.img("create", "-f", "qcow2", folder + "/data.qcow2", "64M").ok();
    qemu.img("create", "-f", "qcow2", folder + "/log.qcow2", "64M").ok();
    qemu.img("convert", "-O", "qcow2", "fat:" + boot, folder + "/boot.qcow2").ok();
    LibvirtDaemon.give(Files.write(libvirt.variables(name), variables()));
    try (Stream<Path> files = Files.walk(folder)) {
      for (Path file : files.toList()) {
        LibvirtDaemon.give(file);
      }
    }
    VirtInstall.UEFI_WITHOUT_SECURE_BOOT
        .withTpm()
        .define(
            libvirt,
            name,
            256,
            """
            <devices>
              %s%s%s
              <serial type='file'><source path='%s'/></serial>
              <channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>
            </devices>
            """
                .formatted(
                    LibvirtBed.diskXml(folder.resolve("data.qcow2"), "vda"),
                    LibvirtBed.diskXml(folder.resolve("log.qcow2"), "vdb"),
                    LibvirtBed.diskXml(folder.resolve("boot.qcow2"), "vdc"),
                    libvirt.console(name).file()));
  }

  /// The template with one boot entry (UEFI specification, 3.1.3).
  private static byte[] variables() throws IOException {
    byte[] path = text("\\vmlinuz");
    ByteBuffer option = ByteBuffer.allocate(512).order(ByteOrder.LITTLE_ENDIAN);
    option.putInt(1).putShort((short) (path.length + 8)).put(text("guest"));
    option.put(new byte[] {4, 4}).putShort((short) (path.length + 4)).put(path);
    option.put(new byte[] {0x7f, -1, 4, 0}).put(text(COMMAND_LINE));
    ByteBuffer store = ByteBuffer.wrap(Files.readAllBytes(TEMPLATE)).order(ByteOrder.LITTLE_ENDIAN);
    store.position(FIRST_VARIABLE);
    add(store, "Boot0010", Arrays.copyOf(option.array(), option.position()));
    add(store, "BootOrder", new byte[] {0x10, 0});
    return store.array();
  }

  /// Appends an `AUTHENTICATED_VARIABLE_HEADER` with its name and data.
  private static void add(ByteBuffer store, String name, byte[] data) {
    store.putShort((short) 0x55aa).putShort((short) 0x3f).putInt(7).put(new byte[28]);
    store.putInt(text(name).length).putInt(data.length).put(GLOBAL).put(text(name)).put(data);
    store.position((store.position() + 3) & ~3);
  }

  private static byte[] text(String text) {
    return (text + "\0").getBytes(UTF_16LE);
  }
}
