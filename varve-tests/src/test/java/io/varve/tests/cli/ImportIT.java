// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.QemuTools;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// A person who imports a file gets what its content plainly is, and is told so.
class ImportIT {
  private static final long SIZE = 4 << 20;

  @TempDir Path folder;
  private Cli varve = new Cli(Path.of("."));
  private QemuTools qemu;

  @BeforeEach
  void pool() throws IOException {
    qemu = QemuTools.require();
    varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder.resolve("main").toString());
  }

  /// An image of 4 MiB that begins with `7777`.
  private Path image(String format, String options, String name) throws IOException {
    Path raw = folder.resolve("content");
    byte[] bytes = new byte[(int) SIZE];
    Arrays.fill(bytes, 0, 1 << 16, (byte) '7');
    Files.write(raw, bytes);
    Path made = folder.resolve(name);
    qemu.img("convert", "-f", "raw", "-O", format, "-o", options, raw.toString(), made.toString());
    return made;
  }

  private String begin(String disk) {
    return varve.ok("disk", "read", disk, "0", "4").out();
  }

  @ParameterizedTest
  @CsvSource({
    "qcow2, compat=1.1, cloud.img, qcow2 image",
    "qcow2, compat=0.10, vm-100-disk-0, qcow2 image",
    "vmdk, subformat=monolithicSparse, web.raw, VMDK image",
    "vmdk, subformat=streamOptimized, web.img, VMDK image",
    "vdi, static=off, box.raw, VDI image",
    "vdi, static=off, box.qcow2, VDI image",
    "vhdx, subformat=dynamic, win.img, VHDX image",
    "vpc, subformat=dynamic, win.raw, VHD image",
    "vpc, subformat=fixed, azure.raw, VHD image",
    "vpc, subformat=fixed, azure.vhd, VHD image",
    "qcow, encryption=off, old.qcow, a qcow image of version 1",
    "qed, cluster_size=64k, gnome.img, QED image",
    "parallels, cluster_size=1M, mac.hdd, Parallels image",
  })
  void theContentDecides(String format, String options, String name, String told)
      throws IOException {
    Path file = image(format, options, name);
    assertThat(varve.ok("disk", "import", "main/d", file.toString()).out()).contains(told);
    assertThat(begin("d")).isEqualTo("7777");
  }

  @Test
  void whatTheUserDeclaresWins() throws IOException {
    Path file = image("qcow2", "compat=1.1", "cloud.img");
    varve.ok("disk", "import", "main/d", file.toString(), "--format", "raw");
    assertThat(begin("d")).startsWith("QFI");
  }

  @ParameterizedTest
  @CsvSource({
    "1f8b0800, web.qcow2.gz, gzip",
    "1f8b0800, web.img, gzip",
    "fd377a585a00, web.raw, xz",
    "28b52ffd, web.qcow2, zstd",
    "504b0304, web.img, zip",
    "526172211a070100, web.img, RAR",
    "51454400, web.img, QED",
    "4c554b53babe0001, web.img, LUKS",
  })
  void whatIsNoImageIsRefusedByName(String start, String name, String told) throws IOException {
    byte[] bytes = Arrays.copyOf(java.util.HexFormat.of().parseHex(start), 1 << 16);
    Path file = Files.write(folder.resolve(name), bytes);
    assertThat(varve.refused(1, "disk", "import", "main/d", file.toString()).err()).contains(told);
    varve.ok("disk", "import", "main/d", file.toString(), "--format", "raw");
  }

  /// As a folder of libvirt, in which images lie already.
  @Test
  void aPoolInAFolderWithImagesTellsHowTheyBecomeDisks() throws IOException {
    Path image = image("qcow2", "compat=1.1", "web.qcow2");
    Path raw = Files.write(folder.resolve("data.img"), new byte[1 << 20]);
    assertThat(varve.ok("pool", "create", "lib", folder.toString()).out())
        .contains("varve disk adopt lib/NAME FILE");
    assertThat(varve.ok("disk", "list", "lib").out()).contains("varve disk create lib/NAME 10G");
    varve.ok("disk", "adopt", "lib/web", image.toString());
    assertThat(varve.refused(1, "disk", "adopt", "lib/data", raw.toString()).err())
        .contains("varve disk import lib/data " + raw);
  }

  /// What a download, git or VirtualBox leaves in the place of an image.
  @ParameterizedTest
  @CsvSource({
    "noble.img, '<!DOCTYPE html><title>404 Not Found</title>', download it again",
    "noble.qcow2, '<?xml version=\"1.0\"?> <Error><Code>AccessDenied</Code>', download it again",
    "golden.img, 'version https://git-lfs.github.com/spec/v1', git lfs pull",
    "SHA256SUMS.raw, '3f2a91bc  noble.img', copy the image again",
    "web.vbox, '<VirtualBox version=\"1\"> <HardDisk format=\"VDI\" location=\"web.vdi\"/>',"
        + " /web.vdi",
  })
  void textIsNoDisk(String name, String text, String cure) throws IOException {
    Path file = Files.writeString(folder.resolve(name), text);
    assertThat(varve.refused(1, "disk", "import", "main/d", file.toString()).err()).contains(cure);
    varve.ok("disk", "import", "main/d", file.toString(), "--format", "raw");
  }

  @Test
  void aDiskImageOfMacOsIsRefusedByName() throws IOException {
    byte[] bytes = new byte[1 << 16];
    ByteBuffer.wrap(bytes, bytes.length - 512, 512).putInt(0x6b6f6c79).putInt(4).putInt(512);
    Path file = Files.write(folder.resolve("mac.img"), bytes);
    assertThat(varve.refused(1, "disk", "import", "main/d", file.toString()).err())
        .contains("DMG", "qemu-img convert -f dmg");
  }

  /// A name that an image has for its data leads somewhere only where the user said what it is.
  @Test
  void namesInAFileThatWasLookedAtAreNotFollowed() throws IOException {
    Path flat = image("vmdk", "subformat=monolithicFlat", "web.vmdk");
    Path renamed = Files.copy(flat, folder.resolve("web.raw"));
    assertThat(varve.refused(1, "disk", "import", "main/d", renamed.toString()).err())
        .contains("--format vmdk");
    varve.ok("disk", "import", "main/d", renamed.toString(), "--format", "vmdk");
    varve.ok("disk", "import", "main/e", flat.toString());
    assertThat(begin("d") + begin("e")).isEqualTo("77777777");
    assertThat(
            varve
                .refused(1, "disk", "import", "main/f", folder.resolve("web-flat.vmdk").toString())
                .err())
        .contains("cure: Import its descriptor: " + flat);
  }

  @Test
  void aFileIsNamedByItsAddressToo() throws IOException {
    Path image = image("qcow2", "compat=1.1", "my büro+disk.qcow2");
    String address = image.toUri().toString().replace("file:///", "file://localhost/");
    varve.ok("disk", "import", "main/a", image.toUri().toString());
    varve.ok("disk", "import", "main/b", address);
    assertThat(begin("a") + begin("b")).isEqualTo("77777777");
  }

  @Test
  void aDescriptorIsReadAsEditorsSaveIt() throws IOException {
    Path vmdk = image("vmdk", "subformat=monolithicFlat", "web.vmdk");
    String text = Files.readString(vmdk);
    Files.writeString(vmdk, "\ufeff" + text);
    varve.ok("disk", "import", "main/marked", vmdk.toString());
    Files.writeString(vmdk, text, StandardCharsets.UTF_16);
    varve.ok("disk", "import", "main/wide", vmdk.toString());
    Files.writeString(vmdk, text.replace("\n", "  \r\n"));
    varve.ok("disk", "import", "main/blanks", vmdk.toString());
    assertThat(begin("marked") + begin("wide") + begin("blanks")).isEqualTo("777777777777");
    Files.writeString(vmdk, text.replace("RW ", "# "));
    assertThat(varve.refused(1, "disk", "import", "main/none", vmdk.toString()).err())
        .contains("contains no data");
  }

  @Test
  void anOvaBringsItsDisks() throws IOException {
    Path one = image("vmdk", "subformat=streamOptimized", "box-disk1.vmdk");
    Path two = image("vmdk", "subformat=streamOptimized", "box disk2.vmdk");
    String ovf =
        """
        <?xml version="1.0"?>
        <Envelope xmlns:ovf="http://schemas.dmtf.org/ovf/envelope/1">
          <References>
            <File ovf:id="file1" ovf:href="box-disk1.vmdk"/>
            <File ovf:id="file2" ovf:href="box%20disk2.vmdk"/>
          </References>
          <DiskSection>
            <Disk ovf:diskId="a" ovf:fileRef="file1" ovf:capacity="4194304"/>
            <Disk ovf:diskId="b" ovf:fileRef="file2" ovf:capacity="4194304"/>
          </DiskSection>
        </Envelope>
        """;
    Path description = Files.writeString(folder.resolve("box.ovf"), ovf);
    Path ova = folder.resolve("box.ova");
    Files.write(ova, tar(List.of(description, one, two)));
    String out = varve.ok("disk", "import", "main/web", ova.toString()).out();
    assertThat(out).contains("disk main/web:", "disk main/web-2:", "box disk2.vmdk");
    assertThat(begin("web") + begin("web-2")).isEqualTo("77777777");
    assertThat(varve.refused(1, "disk", "import", "main/x", description.toString()).err())
        .contains(one.toString(), two.toString());
    varve.refused(1, "disk", "import", "main/web", ova.toString());
    Files.writeString(description, ovf.replace("id=\"file2\"", "id=\"file3\""));
    Files.write(ova, tar(List.of(description, one, two)));
    assertThat(varve.refused(1, "disk", "import", "main/y", ova.toString()).err())
        .contains("'file2' of a disk is missing", "tar -xf " + ova);
  }

  /// As other programs than VMware's pack them.
  @ParameterizedTest
  @ValueSource(strings = {"vhdx", "qcow2"})
  void anOvaBringsDisksOfOtherFormatsToo(String format) throws IOException {
    Path disk = image(format, format.equals("vhdx") ? "subformat=dynamic" : "compat=1.1", "disk");
    Path description = described("disk");
    byte[] archive = tar(List.of(description, disk));
    Path ova = Files.write(folder.resolve("win.ova"), archive);
    varve.ok("disk", "import", "main/" + format, ova.toString());
    assertThat(begin(format)).isEqualTo("7777");
    Files.write(ova, Arrays.copyOf(archive, archive.length / 2));
    assertThat(varve.refused(1, "disk", "import", "main/cut", ova.toString()).err())
        .contains("truncated, in 'disk'");
  }

  private Path described(String disk) throws IOException {
    return Files.writeString(
        folder.resolve("win.OVF"),
        """
        <Envelope>
          <References><File id="f" href="%s"/></References>
          <DiskSection><Disk diskId="a" fileRef="f" capacity="4194304"/></DiskSection>
        </Envelope>
        """
            .formatted(disk));
  }

  @Test
  void anImageInAnOvaBringsItsSnapshots() throws IOException {
    Path disk = image("qcow2", "compat=1.1", "disk");
    qemu.img("snapshot", "-c", "old", disk.toString());
    Path ova = folder.resolve("win.ova");
    Files.write(ova, tar(List.of(described("disk"), disk)));
    Path place = Files.createDirectory(folder.resolve("place"));
    varve.ok("pool", "create", "ext", place.toString(), "--kind", "external");
    for (String pool : List.of("main", "ext")) {
      varve.ok("disk", "import", pool + "/win", ova.toString());
      assertThat(varve.ok("disk", "read", pool + "/win@old", "0", "4").out()).isEqualTo("7777");
    }
    qemu.img("check", varve.ok("disk", "path", "ext/win").out().strip());
  }

  @Test
  void anOvaWithAnOverlayIsRefused() throws IOException {
    Path base = image("qcow2", "compat=1.1", "base");
    Path overlay = image("qcow2", "backing_file=" + base + ",backing_fmt=qcow2", "overlay");
    Path ova = folder.resolve("win.ova");
    Files.write(ova, tar(List.of(described("overlay"), overlay)));
    assertThat(varve.refused(1, "disk", "import", "main/x", ova.toString()).err())
        .contains("names a backing file", "tar -xf " + ova);
  }

  private static byte[] tar(List<Path> files) throws IOException {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    for (Path file : files) {
      byte[] bytes = Files.readAllBytes(file);
      ByteBuffer header = ByteBuffer.allocate(512);
      header.put(0, ascii(file.getFileName().toString()));
      header.put(124, ascii("%011o".formatted(bytes.length)));
      header.put(156, ascii("0"));
      header.put(257, ascii("ustar"));
      out.write(header.array());
      out.write(Arrays.copyOf(bytes, (bytes.length + 511) / 512 * 512));
    }
    out.write(new byte[1024]);
    return out.toByteArray();
  }

  private static byte[] ascii(String text) {
    return text.getBytes(StandardCharsets.US_ASCII);
  }
}
