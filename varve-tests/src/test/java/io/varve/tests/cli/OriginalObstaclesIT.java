// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.LoopDevice;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.VirtInstall;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.UserPrincipal;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// `--to-original` finds every obstacle before its first write, and its dry run finds the same.
@Tag("libvirt")
class OriginalObstaclesIT {
  private static LibvirtDaemon daemon;
  private MirrorBed old;
  private MirrorBed fresh;

  @BeforeAll
  static void startDaemon() throws IOException {
    // The hook's mount namespace would not see the drives.
    daemon = LibvirtDaemon.startWithoutHook();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void createHosts() throws IOException {
    old = new MirrorBed(daemon);
    fresh = new MirrorBed(daemon);
    old.host.repository();
    fresh.host.repository(old.host.folder + "/store");
  }

  @AfterEach
  void removeDomains() throws IOException {
    try (MirrorBed _ = old) {
      fresh.close();
    }
  }

  private static void sh(String format, Object... arguments) throws IOException {
    FindingBed.shell(format.formatted(arguments));
  }

  /// Backs up a domain with 3 MiB of data on each disk, and undefines it.
  private void backUpAndLose(String vm, String disks) throws IOException {
    old.define(VirtInstall.BIOS, vm, disks);
    old.io(vm, "write -P 7 0 3M");
    old.protect(vm, "--to repo::store");
    old.virsh("undefine " + vm);
  }

  private String raw(String name, String device) throws IOException {
    return MirrorBed.disk(old.image(name + ".raw", "-f raw %s 4M"), device);
  }

  private static String restore(String what) {
    return "vm restore repo::store%s --to-original --yes --pool p --libvirt %s"
        .formatted(what, daemon.uri());
  }

  private void assertRefused(String command, String... reasons) throws IOException {
    for (String option : List.of(" --dry-run", "")) {
      assertThat(fresh.fails(command + option)).contains(reasons);
    }
  }

  private static List<Path> files(Path folder) throws IOException {
    try (Stream<Path> all = Files.walk(folder)) {
      return all.filter(Files::isRegularFile).toList();
    }
  }

  @Test
  void namesAnUnmountedAndAReadOnlyDriveAndWritesNoOtherDisk() throws IOException {
    Path folder = old.host.folder;
    try (ScratchFileSystem second = ScratchFileSystem.tmpfs(folder.resolve("b"), 16 << 20)) {
      Path point;
      try (ScratchFileSystem first = ScratchFileSystem.tmpfs(folder.resolve("a"), 16 << 20)) {
        point = first.root();
        Files.createDirectory(point.resolve("vms"));
        backUpAndLose(
            "web", raw("web", "vda") + raw("a/tmpfs/vms/web", "vdb") + raw("b/tmpfs/web", "vdc"));
      }
      sh("rm %s/web.raw %s/web.raw; mount -o remount,ro %<s", folder, second.root());
      // libvirt builds the directory of a storage pool, whether or not its drive is there.
      Files.createDirectory(point.resolve("vms"));

      assertRefused(restore("/web"), point + ", which is not mounted", "read-only directory");
      assertThat(folder.resolve("web.raw")).doesNotExist();
      assertThat(files(point)).isEmpty();
      assertThat(fresh.ok("disk list -H")).doesNotContain("web");

      sh("mount -o remount,rw %s", second.root());
      String refusal = fresh.fails(restore("/web"));
      sh("%s", refusal.substring(refusal.indexOf("mkdir -p")).lines().findFirst().orElseThrow());
      fresh.ok(restore("/web"));
      assertThat(fresh.contents("web")).hasSize(3).allMatch(disk -> disk[0] == 7);
    }
  }

  @Test
  void aHostRestoreAddsUpTheSpaceAndFindsSharedPaths() throws IOException {
    try (ScratchFileSystem drive = ScratchFileSystem.tmpfs(old.host.folder, 16 << 20)) {
      backUpAndLose("a", raw("tmpfs/a", "vda"));
      backUpAndLose("b", raw("tmpfs/b", "vda"));
      backUpAndLose("first", raw("shared", "vda"));
      Path shared = old.host.folder.resolve("shared.raw");
      Files.delete(shared);
      backUpAndLose("second", raw("other", "vda") + raw("shared", "vdb"));
      sh("rm %s/*.raw %s/*.raw; mount -o remount,size=5m %<s", old.host.folder, drive.root());

      assertRefused(
          restore(" --all"),
          "VM 'b' and the others needs",
          shared + " is also an image of VM 'first'",
          shared + " is also an image of VM 'second'");

      assertThat(files(drive.root())).containsExactly(drive.root().resolve("a.raw"));
      assertThat(fresh.virsh("list --all --name").strip()).isEqualTo("a");
      assertThat(shared).doesNotExist();
      assertThat(old.host.folder.resolve("other.raw")).doesNotExist();
      fresh.ok(restore(" --all --except first --except b"));
    }
  }

  @Test
  void refusesASparseImageThatCannotGrowBack() throws IOException {
    try (ScratchFileSystem drive = ScratchFileSystem.tmpfs(old.host.folder, 8 << 20)) {
      old.define(VirtInstall.BIOS, "web", raw("web", "vda") + raw("tmpfs/web", "vdb"));
      old.io("web", "write -P 7 0 3M");
      old.protect("web", "");
      old.ok("vm snapshot web@good");
      old.io("web", "write -z -u 0 4M");
      Path rest = drive.fill();

      String revert = "vm revert web@good --to-original --yes";
      assertThat(old.fails(revert)).contains(drive.root() + " has 0 MiB free");
      assertThat(old.contents("web")).allMatch(disk -> disk[0] == 0);
      Files.delete(rest);
      old.ok(revert);
    }
  }

  @Test
  void refusesADeviceThatIsReadOnlyOrTooSmall() throws IOException {
    Path volume = old.host.folder.resolve("volume");
    try (LoopDevice loop = LoopDevice.require(volume, 8 << 20)) {
      UserPrincipal owner = Files.getOwner(loop.path());
      try (Closeable _ = () -> Files.setOwner(loop.path(), owner);
          Closeable _ = () -> sh("blockdev --setrw %s", loop.path())) {
        Files.setOwner(loop.path(), Files.getOwner(old.host.folder));
        sh("qemu-img create -q -f qcow2 %s 64M", loop.path());
        sh("qemu-io -f qcow2 -c 'write -P 7 0 4M' %s", loop.path());
        old.define(
            VirtInstall.BIOS,
            "web",
            raw("web", "vda")
                + "<disk type='block'><driver name='qemu' type='qcow2'/><source dev='%s'/><target dev='vdb'/></disk>"
                    .formatted(loop.path()));
        old.protect("web", "--to repo::store");
        old.virsh("undefine web");
        Files.delete(old.host.folder.resolve("web.raw"));
        String restore = restore("/web") + " --trust-definition";

        sh("dd if=/dev/zero of=%s bs=1M count=1 conv=fsync; blockdev --setro %<s", loop.path());
        assertRefused(restore, "is read-only");
        sh("blockdev --setrw %s; truncate -s 2M %s; losetup -c %1$s", loop.path(), volume);
        assertRefused(restore, "has 2097152 bytes");
        assertThat(old.host.folder.resolve("web.raw")).doesNotExist();
        sh("truncate -s 8M %s; losetup -c %s", volume, loop.path());
        fresh.ok(restore);
      }
    }
  }
}
