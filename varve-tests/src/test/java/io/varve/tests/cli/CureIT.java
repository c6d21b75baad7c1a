// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What the program says to do about an image can be typed as it stands, and helps. The folder has
/// a blank and an apostrophe in its name.
class CureIT {
  private static final Pattern QEMU = Pattern.compile("(qemu-img .*)");

  @TempDir Path root;
  private final QemuTools qemu = QemuTools.require();
  private Cli varve = new Cli(Path.of("."));
  private Path folder;

  @BeforeEach
  void chain() throws IOException {
    varve = new Cli(root.resolve("home"));
    varve.ok("pool", "create", "main", root.resolve("main").toString());
    folder = Files.createDirectories(root.resolve("Ann's VMs"));
    qemu.create(folder.resolve("base.qcow2"), 1 << 20, "compat=1.1");
    qemu.io(folder.resolve("base.qcow2"), List.of("write -P 66 0 1M"));
  }

  private String overlay(String name, String base, String format) throws IOException {
    Path file = folder.resolve(name);
    qemu.img("create", "-q", "-f", "qcow2", "-b", base, "-F", format, file.toString()).ok();
    return file.toString();
  }

  /// Types the command that a refusal ends with; returns the last word of it.
  private String type(Cli.Result refused) throws IOException {
    Matcher command = QEMU.matcher(refused.err());
    assertThat(command.find()).as(refused.err()).isTrue();
    ToolRun.of(List.of("bash", "-c", command.group(1))).ok();
    ToolRun words =
        ToolRun.of(
            List.of("bash", "-c", "for w in " + command.group(1) + "; do :; done; echo \"$w\""));
    return words.ok().out().strip();
  }

  private void assertReads(String disk) {
    assertThat(varve.ok("disk", "read", disk, "0", "2").out()).isEqualTo("BB");
  }

  @Test
  void anOverlayIsFlattenedAndImported() throws IOException {
    String top = overlay("top.qcow2", "base.qcow2", "qcow2");
    varve.ok("disk", "import", "main/d", type(varve.refused(1, "disk", "import", "main/d", top)));
    assertReads("d");
    varve.ok("disk", "adopt", "main/e", top);
    assertReads("e");
  }

  @Test
  void aChainOnARawBaseIsFlattenedAndImported() throws IOException {
    Path raw = folder.resolve("raw");
    qemu.img("convert", "-O", "raw", folder.resolve("base.qcow2").toString(), raw.toString()).ok();
    String top = overlay("top.qcow2", "raw", "raw");
    varve.ok("disk", "import", "main/d", type(varve.refused(1, "disk", "adopt", "main/d", top)));
    assertReads("d");
  }

  @Test
  void aMovedChainIsAdoptedWithItsFilesNamed() throws IOException {
    String base = folder.resolve("base.qcow2").toString();
    Path top = Path.of(overlay("top.qcow2", base, "qcow2"));
    Path there = Files.createDirectories(root.resolve("moved"));
    Path movedTop = Files.move(top, there.resolve("top.qcow2"));
    Path movedBase = Files.move(Path.of(base), there.resolve("base.qcow2"));
    assertThat(varve.refused(1, "disk", "adopt", "main/d", movedTop.toString()).err())
        .contains(movedBase.toString());
    varve.ok("disk", "adopt", "main/d", movedTop.toString(), movedBase.toString());
    assertReads("d");
    assertReads("d@base");
  }

  @Test
  void snapshotsInsideBecomeStorageSnapshots() throws IOException {
    Path image = folder.resolve("base.qcow2");
    qemu.snapshot(image, "-c", "one");
    varve.ok("disk", "adopt", "main/d", image.toString());
    assertThat(varve.refused(1, "snapshot", "create", "d@two").err())
        .contains("varve disk import POOL/NEW-NAME \"$(varve disk path main/d)\"");
    varve.ok("disk", "import", "main/new", varve.ok("disk", "path", "main/d").out().strip());
    varve.ok("snapshot", "create", "new@two");
    assertReads("new@one");
  }

  /// What virt-manager takes of a disk that has snapshots in its pool already.
  @Test
  void aSnapshotInsideALayerIsDeletedFirst() throws IOException {
    varve.ok("disk", "import", "main/d", folder.resolve("base.qcow2").toString());
    varve.ok("snapshot", "create", "d@one");
    Path layer = Path.of(varve.ok("disk", "path", "main/d").out().strip());
    qemu.snapshot(layer, "-c", "inside");
    assertThat(varve.refused(1, "snapshot", "create", "d@two").err())
        .contains("varve snapshot delete main/d@NAME")
        .doesNotContain("disk import");
    assertThat(varve.refused(1, "disk", "import", "main/e", layer.toString()).err())
        .contains("varve clone full POOL/d POOL/NEW-NAME");
    varve.ok("snapshot", "delete", "main/d@inside", "--yes");
    varve.ok("snapshot", "create", "d@two");
    assertReads("d@two");
  }

  @Test
  void whatIsNotQcow2IsImportedAndNotRegistered() throws IOException {
    Path san = Files.createDirectories(root.resolve("san"));
    varve.ok("pool", "create", "san", san.toString(), "--kind", "external");
    Path vmdk = san.resolve("web.vmdk");
    qemu.img("convert", "-O", "vmdk", folder.resolve("base.qcow2").toString(), vmdk.toString())
        .ok();
    assertThat(varve.refused(1, "disk", "register", "san/d", vmdk.toString()).err())
        .contains("varve disk import POOL/NAME " + vmdk);
    varve.ok("disk", "import", "san/d", vmdk.toString());
    assertReads("san/d");
  }

  @Test
  void aPoolThatTakesNoCopiesIsToldWithWhatDoes() throws IOException {
    Path san = Files.createDirectories(root.resolve("san"));
    varve.ok("pool", "create", "san", san.toString(), "--kind", "external");
    varve.ok("disk", "create", "main/d", "1M");
    assertThat(varve.refused(1, "replica", "send", "main/d", "san").err())
        .contains("cannot receive replicas", "varve pool create backup DIR\n");
  }

  @Test
  void aDiskForVmwareIsExportedAndConverted() throws IOException {
    varve.ok("disk", "import", "main/d", folder.resolve("base.qcow2").toString());
    Path vmdk = folder.resolve("web.vmdk");
    String told = varve.refused(1, "disk", "export", "d", vmdk.toString()).err();
    Matcher way = Pattern.compile("to (.*), then convert that: varve img (.*)").matcher(told);
    assertThat(way.find()).as(told).isTrue();
    varve.ok("disk", "export", "d", way.group(1));
    ToolRun.of(List.of("bash", "-c", "qemu-img " + way.group(2))).ok();
    qemu.img("compare", folder.resolve("base.qcow2").toString(), vmdk.toString()).ok();
  }
}
