// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Files that people bring from VMware, Hyper-V and elsewhere, and that are refused: the cure is
/// typed as it stands, and what it leaves is the disk. The folder has a blank in its name.
class ForeignCureIT {
  private static final int SIZE = 4 << 20;
  private static final Pattern COMMAND =
      Pattern.compile("(?:: |^)((?:qemu-img|gzip|xz|tar|printf) .*)");
  private static final Pattern OTHER =
      Pattern.compile("[Ii]mport (?:its descriptor|the whole VMDK): (.*)");

  @TempDir Path root;
  private final QemuTools qemu = QemuTools.require();
  private Cli varve = new Cli(Path.of("."));
  private Path folder;

  @BeforeEach
  void pool() throws IOException {
    varve = new Cli(root.resolve("home"));
    varve.ok("pool", "create", "main", root.resolve("main").toString());
    folder = Files.createDirectories(root.resolve("old VMs"));
    byte[] bytes = new byte[SIZE];
    Arrays.fill(bytes, 0, 1 << 16, (byte) 'B');
    Arrays.fill(bytes, SIZE - (1 << 16), SIZE, (byte) 'E');
    Files.write(root.resolve("raw"), bytes);
  }

  private Path image(String name, String... options) throws IOException {
    List<String> words = new ArrayList<>(List.of("convert", "-f", "raw", "-O"));
    words.addAll(List.of(options));
    words.addAll(List.of(root.resolve("raw").toString(), folder.resolve(name).toString()));
    qemu.img(words.toArray(String[]::new)).ok();
    return folder.resolve(name);
  }

  private void shell(String line) throws IOException {
    ToolRun.of(List.of("bash", "-c", "cd \"" + folder + "\" && " + line)).ok();
  }

  /// Does what the refusal of `name` says until an import works, and returns the new disk.
  private String cured(String name, String told) throws IOException {
    String disk = "d" + Integer.toHexString(name.hashCode());
    Path file = folder.resolve(name);
    for (int steps = 0; steps < 3; steps++) {
      Cli.Result result = varve.run("disk", "import", "main/" + disk, file.toString());
      if (result.code() == 0) {
        assertThat(steps).as("%s was not refused", name).isPositive();
        return disk;
      }
      assertThat(result.err()).as(name).contains(steps == 0 ? told : "cure: ");
      file = follow(file, result.err());
    }
    throw new AssertionError(name + " is refused again and again");
  }

  private Path follow(Path file, String err) throws IOException {
    String cure = err.substring(err.indexOf("cure: ") + 6).strip();
    Matcher other = OTHER.matcher(cure);
    if (other.find()) {
      return Path.of(other.group(1).replace("'", ""));
    }
    Matcher command = COMMAND.matcher(cure);
    assertThat(command.find()).as(err).isTrue();
    Set<Path> before = files();
    shell(command.group(1).replace("PASSPHRASE", "secret"));
    return files().stream()
        .filter(made -> !before.contains(made) && !made.endsWith("key"))
        .findFirst()
        .orElse(file);
  }

  private Set<Path> files() throws IOException {
    try (Stream<Path> all = Files.list(folder)) {
      return all.collect(Collectors.toSet());
    }
  }

  private String ends(String disk) {
    String last = String.valueOf(SIZE - 1);
    return varve.ok("disk", "read", disk, "0", "1").out()
        + varve.ok("disk", "read", disk, last, "1").out();
  }

  @Test
  void whatAnotherProgramCanReadIsConvertedOrUnpacked() throws IOException {
    image("disk.raw", "raw");
    shell("tar -cJf debian.tar.xz disk.raw && tar -cf azure.tar disk.raw && rm disk.raw");
    image("web.vhdx", "vhdx");
    shell("gzip web.vhdx");
    shell("printf secret >pass");
    String object = "secret,id=s,file=" + folder.resolve("pass");
    Path luks = folder.resolve("crypt.img");
    qemu.img(
            "convert",
            "--object",
            object,
            "-O",
            "luks",
            "-o",
            "key-secret=s,iter-time=10",
            root.resolve("raw").toString(),
            luks.toString())
        .ok();
    assertThat(ends(cured("debian.tar.xz", "compressed by xz"))).isEqualTo("BE");
    Files.delete(folder.resolve("disk.raw"));
    assertThat(ends(cured("azure.tar", "a tar archive"))).isEqualTo("BE");
    assertThat(ends(cured("web.vhdx.gz", "compressed by gzip"))).isEqualTo("BE");
    assertThat(ends(cured("crypt.img", "encrypted by LUKS"))).isEqualTo("BE");
  }

  @Test
  void encryptedImagesAreDecrypted() throws IOException {
    shell("printf secret >pass");
    String object = "secret,id=s,file=" + folder.resolve("pass");
    for (String kind : List.of("qcow2 luks", "qcow2 aes", "qcow aes")) {
      String format = kind.substring(0, kind.indexOf(' '));
      String options = "encrypt.key-secret=s,encrypt.format=" + kind.substring(format.length() + 1);
      String name = kind + ".img";
      String source = root.resolve("raw").toString();
      String target = folder.resolve(name).toString();
      String slow = kind.endsWith("luks") ? ",encrypt.iter-time=10" : "";
      qemu.img("convert", "--object", object, "-O", format, "-o", options + slow, source, target)
          .ok();
      assertThat(ends(cured(name, "encrypt"))).as(kind).isEqualTo("BE");
    }
  }

  @Test
  void whatLiesInSeveralFilesIsMadeOne() throws IOException {
    image("data.qcow2", "qcow2", "-o", "data_file=" + folder.resolve("data.ext"));
    image("base.qed", "qed");
    shell("qemu-img create -q -f qed -b base.qed -F qed above.qed");
    assertThat(ends(cured("data.qcow2", "external data file"))).isEqualTo("BE");
    assertThat(ends(cured("above.qed", "base.qed"))).isEqualTo("BE");
  }

  @Test
  void aPartOfAVmdkLeadsToTheWhole() throws IOException {
    image("split.vmdk", "vmdk", "-o", "subformat=twoGbMaxExtentSparse");
    image("flat.vmdk", "vmdk", "-o", "subformat=twoGbMaxExtentFlat");
    assertThat(ends(cured("split-s001.vmdk", "one part of a VMDK"))).isEqualTo("BE");
    assertThat(ends(cured("flat-f001.vmdk", "no image format signature"))).isEqualTo("BE");
  }

  /// The new image has what was there; the old one is left as it was.
  @Test
  void whatIsLeftOfAnImageThatWasCutShortIsSaved() throws IOException {
    for (String format : List.of("vmdk", "vdi", "qcow2")) {
      Path file = image("cut." + format, format);
      byte[] whole = Files.readAllBytes(file);
      byte[] cut = Arrays.copyOf(whole, whole.length - (1 << 16));
      Files.write(file, cut);
      assertThat(ends(cured("cut." + format, "truncated"))).isEqualTo("B\0");
      assertThat(Files.readAllBytes(file)).isEqualTo(cut);
    }
  }

  @Test
  void aVhdxOfAVmThatWasCutOffIsReplayed() throws IOException {
    Path file = image("win.vhdx", "vhdx");
    writeLog(file);
    assertThat(ends(cured("win.vhdx", "needs to be replayed"))).isEqualTo("BE");
  }

  /// Puts an entry into the log that zeros 4 KiB of the log itself.
  private static void writeLog(Path file) throws IOException {
    ByteBuffer all = ByteBuffer.wrap(Files.readAllBytes(file)).order(ByteOrder.LITTLE_ENDIAN);
    long id = 0x1234;
    for (int header : List.of(1 << 16, 1 << 17)) {
      sum(all.putLong(header + 48, id).putLong(header + 56, id), header);
    }
    int log = (int) all.getLong((1 << 16) + 72);
    all.put(log, "loge".getBytes(StandardCharsets.US_ASCII)).putInt(log + 8, 4096);
    all.putLong(log + 16, 7).putInt(log + 24, 1).putLong(log + 32, id).putLong(log + 40, id);
    all.putLong(log + 48, all.capacity()).putLong(log + 56, all.capacity());
    all.put(log + 64, "zero".getBytes(StandardCharsets.US_ASCII)).putLong(log + 72, 4096);
    sum(all.putLong(log + 80, log + (1 << 19)).putLong(log + 88, 7), log);
    Files.write(file, all.array());
  }

  private static void sum(ByteBuffer all, int at) {
    CRC32C crc = new CRC32C();
    crc.update(all.putInt(at + 4, 0).slice(at, 4096));
    all.putInt(at + 4, (int) crc.getValue());
  }

  @Test
  void aPartOfAVmdkLeadsToTheFileThatNamesIt() throws IOException {
    Path whole = image("web.vmdk", "vmdk", "-o", "subformat=twoGbMaxExtentSparse");
    assertThat(varve.refused(1, "disk", "adopt", "main/d", whole.toString()).err())
        .contains("not a qcow2 image", "varve disk import main/d '" + whole + "'");
    Path part = whole.resolveSibling("web-s001.vmdk");
    Files.delete(whole);
    assertThat(varve.refused(1, "disk", "import", "main/d", part.toString()).err())
        .contains("one part of a VMDK", "varve disk import POOL/NAME '" + whole + "'");
  }
}
