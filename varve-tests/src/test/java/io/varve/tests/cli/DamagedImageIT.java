// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.vm.RevertVm;
import io.varve.api.vm.VmOperations;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.VirtInstall;
import java.io.Closeable;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A damaged image is neither backed up, nor called intact, nor written to.
@Tag("libvirt")
class DamagedImageIT {
  private static final String REVERT = "vm revert web@good --to-original --yes";
  private static final RevertVm REQUEST = RevertVm.of("web", "good").toOriginal(true).build();

  private static LibvirtDaemon daemon;
  private DirectBed bed;
  private MirrorBed vms;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.startWithoutHook();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void createHost() throws IOException {
    bed = new DirectBed(daemon);
    vms = bed.vms;
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private static String sh(String format, Object... arguments) throws IOException {
    return FindingBed.shell(format.formatted(arguments));
  }

  /// Protects `web`, and returns the contents of its snapshot `good`.
  private List<byte[]> protect(boolean direct) throws IOException {
    vms.write("web");
    if (direct) {
      bed.protect("web", "");
    } else {
      vms.protect("web", "");
    }
    vms.ok("vm snapshot web@good");
    return vms.contents("web");
  }

  /// Zeroes the first refcount block from its fifth entry on, which is that of the first L2 table.
  private static void loseRefcounts(Path image) throws IOException {
    try (RandomAccessFile file = new RandomAccessFile(image.toFile(), "rw")) {
      file.seek(48);
      file.seek(file.readLong());
      file.seek(file.readLong() + 8);
      file.write(new byte[504]);
    }
  }

  private void assertRestored(List<byte[]> good) throws IOException {
    MirrorBed.assertEqual(vms.contents("web"), good);
    QemuTools.require().check(vms.files("web").getFirst()).assertClean();
  }

  private static String hostRestore() {
    return "vm restore repo::usb --all --pool p --yes --libvirt " + daemon.uri();
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aCorruptImageIsNotBackedUpButReplacedAndKept(boolean direct) throws IOException {
    vms.define("web");
    List<byte[]> good = protect(direct);
    vms.write("web");
    Path image = vms.files("web").getFirst();
    loseRefcounts(image);
    sh("chmod 640 %s", image);
    String owner = sh("stat -c %%u:%%g:%%a %s", image);
    byte[] damaged = Files.readAllBytes(image);

    assertThat(vms.fails("vm snapshot web@bad")).contains(image + " is damaged", "varve vm revert");
    assertThat(vms.ok(REVERT)).contains("replaced the damaged " + image);

    assertRestored(good);
    assertThat(Path.of(image + ".before-restore")).hasBinaryContent(damaged);
    assertThat(sh("stat -c %%u:%%g:%%a %s", image)).isEqualTo(owner);
    vms.ok("vm snapshot web@next");
    vms.virsh("start web --paused");
  }

  @Test
  void aTruncatedBackingFileIsFoundAndLeftAsItIs() throws IOException {
    vms.define("web");
    List<byte[]> good = protect(true);
    Path base = bed.host.folder.resolve("web-base.qcow2");
    // qemu-img check accepts a partial last cluster.
    sh("truncate -s -4096 %s && qemu-img check %<s", base);
    byte[] truncated = Files.readAllBytes(base);

    String refusal = vms.fails("vm snapshot web@bad");
    assertThat(refusal).contains(base + " is truncated");
    sh("%s", refusal.substring(refusal.indexOf("qemu-img")).lines().findFirst().orElseThrow());
    assertThat(vms.fails(hostRestore())).contains("--replace");
    vms.ok(hostRestore() + " --replace");

    assertRestored(good);
    assertThat(base).hasBinaryContent(truncated);
    vms.virsh("start web --paused");
  }

  @Test
  void aHostRestoreFindsATruncatedRawImage() throws IOException {
    vms.define("web");
    List<byte[]> good = protect(true);
    Path raw = vms.files("web").getLast();
    sh("truncate -s 1M %s", raw);
    assertThat(vms.fails(hostRestore())).contains(raw.toString(), "--replace");
    vms.ok(hostRestore() + " --replace");
    assertRestored(good);
  }

  @Test
  void aHostRestoreFindsACorruptLayerInAPool() throws IOException {
    vms.define("web");
    vms.write("web");
    vms.ok("vm protect %s --pool p --keep 7d --to repo::usb --yes".formatted(vms.address("web")));
    Path active = vms.files("web").getFirst();
    sh("qemu-img convert -O raw %s %s/good", active, bed.host.folder);
    sh("qemu-io -c 'write -P 9 0 1M' %s", active);
    loseRefcounts(active);
    assertThat(vms.fails(hostRestore())).contains("--replace");
    vms.ok(hostRestore() + " --replace");
    sh(
        "qemu-img check %s && qemu-img compare %<s %s/good",
        vms.files("web").getFirst(), bed.host.folder);
  }

  @Test
  void aCorruptEncryptedImageIsNotBackedUp() throws IOException {
    vms.define(VirtInstall.BIOS, "web", vms.encryptedDisk("vda"));
    vms.protect("web", "--plain-mirror");
    loseRefcounts(vms.files("web").getFirst());
    assertThat(vms.fails("vm snapshot web@bad")).contains("secret.qcow2 is damaged");
  }

  @Test
  void aKilledReplacementIsRepeatedInTheSameSpace() throws IOException {
    try (ScratchFileSystem drive = ScratchFileSystem.tmpfs(bed.host.folder, 16 << 20)) {
      Path image = vms.image("tmpfs/web.qcow2", "-f qcow2 %s 8M");
      vms.define(VirtInstall.BIOS, "web", MirrorBed.disk(image, "vda"));
      vms.io("web", "write -P 7 0 6M");
      List<byte[]> good = protect(true);
      loseRefcounts(image);
      byte[] damaged = Files.readAllBytes(image);

      bed.kill("restore", "write", 6, VmOperations.REVERT, REQUEST);
      assertThat(image).hasBinaryContent(damaged);
      vms.ok(REVERT);

      assertRestored(good);
      assertThat(drive.root().toFile().list())
          .containsExactlyInAnyOrder("web.qcow2", "web.qcow2.before-restore");
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aLostWriteFailsTheRestore(boolean direct) throws IOException {
    Path raw = vms.image("web.raw", "-f raw %s 4M");
    vms.define(VirtInstall.BIOS, "web", MirrorBed.disk(raw, "vda"));
    vms.io("web", "write -P 7 0 64k");
    List<byte[]> good = protect(direct);
    vms.io("web", "write -P 8 0 64k");
    Closeable lose = () -> sh("printf 8 | dd of=%s conv=notrunc", raw);

    assertThatThrownBy(
            () -> bed.call(DirectBed.at("restore", "write", lose), VmOperations.REVERT, REQUEST))
        .hasMessageContaining("does not read back");

    vms.ok(REVERT);
    MirrorBed.assertEqual(vms.contents("web"), good);
  }

  @Test
  void aCrashedBitmapDoesNotStopAResize() throws IOException {
    vms.define("web");
    List<byte[]> good = protect(true);
    Path image = vms.files("web").getFirst();
    Object inode = Files.getAttribute(image, "unix:ino");
    sh("qemu-img bitmap --add %s nightly", image);
    sh("qemu-io -c 'truncate 16M' -c 'write 9M 1M' -c flush -c 'sigraise 9' %s || true", image);
    assertThat(sh("qemu-img info %s", image)).contains("in-use");

    vms.ok("vm snapshot web@crashed");
    assertThat(bed.host.cli.ok(REVERT.split(" ")).err()).contains("bitmap 'nightly'");

    MirrorBed.assertEqual(vms.contents("web"), good);
    assertThat(Files.getAttribute(image, "unix:ino")).isEqualTo(inode);
  }

  /// The backup of so large a disk has chunks of 1 MiB.
  @Test
  void aThinDiskNeedsOnlyTheSpaceOfItsData() throws IOException {
    try (ScratchFileSystem drive = ScratchFileSystem.tmpfs(bed.host.folder, 48 << 20)) {
      Path image = vms.image("tmpfs/web.qcow2", "-f qcow2 %s 1T");
      sh("seq -f 'write -P 7 %%gM 64k' 0 8 792 | qemu-io -t unsafe %s", image);
      vms.define(VirtInstall.BIOS, "web", MirrorBed.disk(image, "vda"));
      bed.protect("web", "");
      Path good = Files.move(image, bed.host.folder.resolve("good.qcow2"));
      vms.ok("pool create small " + drive.root() + "/pool");

      vms.ok("vm restore repo::usb/web --pool small --as copy --disks-only");
      vms.ok("vm restore repo::usb/web --pool small --as salvaged --disks-only --allow-damage");
      vms.ok("vm restore repo::usb/web --to-original --yes");

      sh("qemu-img compare %s %s", good, image);
      sh("qemu-img compare %s %s", good, vms.ok("disk path small/copy").strip());
    }
  }
}
