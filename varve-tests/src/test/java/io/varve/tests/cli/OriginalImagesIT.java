// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.engine.DiskAddress;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.view.Internals;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.LoopDevice;
import io.varve.testkit.VirtInstall;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.UserPrincipal;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// `--to-original`, judged by libvirt and `qemu-img`.
@Tag("libvirt")
class OriginalImagesIT {
  private static final String REVERT = "vm revert web@good --to-original --yes";

  private static LibvirtDaemon daemon;
  private MirrorBed bed;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void createHost() throws IOException {
    bed = new MirrorBed(daemon);
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private static String sh(String format, Object... arguments) throws IOException {
    return FindingBed.shell(format.formatted(arguments));
  }

  /// Protects `web`, and returns the contents of its snapshot `good`.
  private List<byte[]> protect(String options) throws IOException {
    bed.protect("web", options);
    bed.write("web");
    bed.ok("vm snapshot web@good");
    return bed.contents("web");
  }

  private void assertProtected() throws IOException {
    bed.host.passHours(24);
    bed.ok("upkeep");
    bed.ok("status");
  }

  @Test
  void statusReportsALostHeaderAndItsFixRestoresTheImage() throws IOException {
    bed.define("web");
    List<byte[]> good = protect("--to other");
    sh("dd if=/dev/zero of=%s count=1 conv=notrunc", bed.files("web").getFirst());
    String fix = "vm restore p/web --to-original";
    assertThat(bed.fails("status")).contains("has no qcow2 header", fix);
    bed.ok(fix + " --yes");
    MirrorBed.assertEqual(bed.contents("web"), good);
    assertProtected();
  }

  @Test
  void writesOnlyTheDifferencesAndCanBeUndone() throws IOException {
    bed.define("web");
    List<byte[]> good = protect("--to other");
    String definition = bed.host.libvirt.stored("web");
    Path top = bed.files("web").getFirst();
    bed.io("web", "write -P 9 2M 64k");
    bed.io("web", "write -P 9 4M 4k");
    List<byte[]> bad = bed.contents("web");
    sh("qemu-img snapshot -c inside %s && qemu-img bitmap --add %<s tool", top);
    bed.edit("web", xml -> xml.replace("32768", "49152"));
    bed.virsh("start web --paused");
    assertThat(bed.fails("vm revert web@good --yes")).contains("--restart");
    assertThat(bed.fails("vm restore other/web --replace --yes")).contains("--restart");
    assertThat(bed.fails(REVERT)).contains("is running");
    bed.virsh("managedsave web");
    assertThat(bed.fails("vm revert web@good --to-original")).contains(top.toString(), "--yes");
    MirrorBed.assertEqual(bed.contents("web"), bad);

    Cli.Result result = bed.host.cli.ok(REVERT.split(" "));
    MirrorBed.assertEqual(bed.contents("web"), good);
    assertThat(bed.host.libvirt.stored("web")).isEqualTo(definition);
    assertThat(bed.virsh("dominfo web")).containsPattern("Managed save: +no");
    assertThat(Path.of(result.err().replaceFirst("(?s).*managed save is kept as (\\S+).*", "$1")))
        .isNotEmptyFile();
    assertThat(bed.fails("vm delete web@before-restore --yes")).contains("held");
    sh("qemu-img check %s", top);
    Path inside = bed.host.folder.resolve("inside");
    sh("qemu-img convert -l inside -O raw %s %s", top, inside);
    assertThat(inside).hasBinaryContent(bad.getFirst());
    assertThat(dirtyOffsets(top)).containsExactly(2L << 20, 4L << 20);
    assertProtected();

    bed.ok("vm revert web@before-restore --to-original --yes");
    MirrorBed.assertEqual(bed.contents("web"), bad);
    assertThat(bed.host.libvirt.stored("web")).contains("49152");
    bed.virsh("start web --paused");
  }

  /// The start of each 64 KiB block that the bitmap `tool` marks.
  private List<Long> dirtyOffsets(Path image) throws IOException {
    Path socket = bed.host.folder.resolve("nbd");
    String map =
        sh(
            "qemu-nbd --fork -r -B tool -k %s %s && qemu-img map --output=json --image-opts"
                + " driver=nbd,server.type=unix,server.path=%1$s,x-dirty-bitmap=qemu:dirty-bitmap:tool;"
                + " while [ -e %1$s ]; do sleep 0.1; done",
            socket, image);
    // Dirty ranges appear as holes.
    return Pattern.compile("\"start\": (\\d+), \"length\": (\\d+),.*\"data\": false")
        .matcher(map)
        .results()
        .flatMap(each ->
            LongStream.range(0, Long.parseLong(each.group(2)) >> 16)
                .mapToObj(block -> Long.parseLong(each.group(1)) + (block << 16)))
        .toList();
  }

  @Test
  void bringsBackLostAndUnreadableImages() throws IOException {
    bed.define("web");
    List<Path> files = bed.files("web");
    sh("chmod 640 %s", files.getFirst());
    String owner = sh("stat -c %%u:%%g:%%a %s", files.getFirst());
    List<byte[]> good = protect("--to other");
    bed.write("web");
    Files.delete(files.getFirst());
    assertThat(bed.fails("vm snapshot web@x")).contains("varve vm re");
    List<AttentionItem> problems = bed.problems();
    assertThat(problems).extracting(AttentionItem::code).containsExactly(FindingCode.DISK_DELETED);
    bed.host.follow(problems.getFirst().fix());
    MirrorBed.assertEqual(bed.contents("web"), good);
    assertThat(sh("stat -c %%u:%%g:%%a %s", files.getFirst())).isEqualTo(owner);
    assertThat(sh("qemu-img info %s", files.getFirst()))
        .contains("qcow2")
        .doesNotContain("backing");
    assertProtected();

    // Only the replica has the snapshot now.
    bed.write("web");
    bed.ok("vm snapshot web@later");
    assertProtected();
    bed.ok("vm delete web@good --yes");
    Files.writeString(files.getFirst(), "not an image".repeat(100));
    sh("truncate -s 6M %s", files.getLast());
    bed.ok(REVERT);
    MirrorBed.assertEqual(bed.contents("web"), good);
    assertThat(Path.of(files.getFirst() + ".before-restore")).hasSize(1200);
    bed.virsh("start web --paused");
    assertProtected();
  }

  private static final class Killed extends Error {
    private static final long serialVersionUID = 1;
  }

  /// Returns false if the restore has fewer steps.
  private boolean dies(MirrorBed host, Restores.Spec spec, int step) throws IOException {
    Set<String> seen = new HashSet<>();
    StepHook hook =
        (operation, name) -> {
          if (operation.equals("restore") && seen.add(name) && seen.size() > step) {
            throw new Killed();
          }
        };
    try (Varve varve = Varve.open(host.host.config().withSteps(hook))) {
      Internals.of(varve)
          .restores()
          .restore(
              spec,
              new Restores.Transport() {
                @Override
                public ReplicaReader connect() {
                  return Internals.of(varve).replicas().open(spec.source());
                }

                @Override
                public Closeable export(
                    Path socket, ReplicaReader reader, List<Restores.Disk> disks) {
                  throw new AssertionError();
                }

                @Override
                public void serving(Restores.Plan plan) {}
              },
              true);
      return false;
    } catch (Killed _) {
      return true;
    }
  }

  private static Restores.Spec fromReplica() {
    return Restores.Spec.of("other", "web", "p")
        .libvirt(daemon.uri())
        .target(Restores.Target.ORIGINAL_IMAGES)
        .build();
  }

  private List<Path> guards() throws IOException {
    Path folder = daemon.variables("web").resolve("../../../varve").normalize();
    try (Stream<Path> files = Files.exists(folder) ? Files.list(folder) : Stream.empty()) {
      return files.filter(file -> file.getFileName().toString().startsWith("restore-")).toList();
    }
  }

  @Test
  void aKilledRestoreBlocksStartsAndSnapshotsUntilItIsComplete() throws IOException {
    bed.define("web");
    bed.protect("web", "--to other");
    List<byte[]> good = bed.contents("web");
    bed.write("web");
    List<byte[]> bad = bed.contents("web");
    int guarded = 0;
    for (int step = 0; dies(bed, fromReplica(), step); step++) {
      if (guards().isEmpty()) {
        MirrorBed.assertEqual(bed.contents("web"), guarded == 0 ? bad : good);
      } else if (guarded++ == 2) {
        assertThat(daemon.virsh("start", "web", "--paused").err()).contains("--resume web");
        assertThat(bed.problems())
            .extracting(AttentionItem::code)
            .contains(FindingCode.RESTORE_UNFINISHED);
        assertThat(bed.fails("vm snapshot web@torn")).contains("being restored");
        assertThat(bed.fails("vm restore --abort web --yes")).contains("partly restored");
        bed.ok("vm revert web@before-restore --to-original --yes");
        MirrorBed.assertEqual(bed.contents("web"), bad);
        assertThat(guards()).isEmpty();
      }
    }
    assertThat(guarded).isGreaterThan(3);
    MirrorBed.assertEqual(bed.contents("web"), good);
    try (Varve varve = Varve.open(bed.host.config())) {
      assertThat(varve.snapshots().holds(DiskAddress.parse("p/web")))
          .noneMatch(hold -> hold.holder().contains("unfinished"));
    }
    bed.virsh("start web --paused");
    assertProtected();
  }

  @Test
  void restoresOnANewHostAndOverwritesNothingElse() throws IOException {
    Path folder = Files.createDirectory(bed.host.folder.resolve("images"));
    LibvirtDaemon.give(folder);
    bed.define(VirtInstall.UEFI, "web", bed.disks("images/web"));
    bed.virsh("start web --paused; destroy web");
    bed.host.repository();
    bed.protect("web", "--to repo::store");
    List<byte[]> good = bed.contents("web");
    List<Path> files = bed.files("web");
    String uuid = bed.virsh("domuuid web");
    byte[] variables = Files.readAllBytes(daemon.variables("web"));
    bed.virsh("undefine web --nvram");

    try (MirrorBed fresh = new MirrorBed(daemon)) {
      fresh.host.repository(bed.host.folder + "/store");
      String restore =
          "vm restore repo::store/web --to-original --yes --pool p --libvirt " + daemon.uri();
      assertThat(fresh.fails(restore)).contains("not known to be this VM's");
      sh("rm -r %s", folder);
      assertThat(fresh.ok(restore + " --dry-run")).contains("create " + files.getFirst());
      assertThat(folder).doesNotExist();
      assertThat(fresh.ok(restore.replace("/web", " --all --take-over")))
          .contains("created " + files.getFirst());
      assertThat(fresh.files("web")).isEqualTo(files);
      MirrorBed.assertEqual(fresh.contents("web"), good);
      assertThat(fresh.virsh("domuuid web")).isEqualTo(uuid);
      assertThat(daemon.variables("web")).hasBinaryContent(variables);
      fresh.virsh("start web --paused");
      fresh.write("web");
      fresh.pull("web", "next");
      fresh.ok("status");
    }
  }

  @Test
  void aRestoreOnANewHostContinuesAfterEachStep() throws IOException {
    bed.define("web");
    bed.protect("web", "--to other");
    List<byte[]> good = bed.contents("web");
    for (Path file : bed.files("web")) {
      Files.delete(file);
    }
    bed.virsh("undefine web");
    try (MirrorBed fresh = new MirrorBed(daemon)) {
      fresh.ok("pool forget other --yes");
      fresh.ok("pool rescan " + bed.host.folder.resolve("other"));
      int step = 0;
      while (dies(fresh, fromReplica(), step)) {
        step++;
      }
      MirrorBed.assertEqual(fresh.contents("web"), good);
      assertThat(fresh.ok("snapshot list p/web")).doesNotContain("before-restore");
      fresh.virsh("start web --paused");
      fresh.pull("web", "next");
    }
  }

  @Test
  void refusesImagesThatOthersDependOn() throws IOException {
    bed.define("web");
    List<byte[]> good = protect("");
    bed.write("web");
    List<byte[]> bad = bed.contents("web");
    List<Path> files = bed.files("web");

    Path overlay = bed.image("clone.qcow2", "-f qcow2 -F qcow2 -b " + files.getFirst() + " %s");
    assertThat(bed.fails(REVERT)).contains("backs " + overlay);
    Files.delete(overlay);
    bed.define(VirtInstall.BIOS, "twin", MirrorBed.disk(files.getLast(), "vda"));
    assertThat(bed.fails(REVERT)).contains("domain 'twin'");
    bed.ok(REVERT + " --exclude vdb");
    MirrorBed.assertEqual(bed.contents("web"), List.of(good.getFirst(), bad.getLast()));
    bed.virsh("undefine twin");

    // An external snapshot freezes the former images, and the overlays get the writes.
    bed.virsh(
        "snapshot-create-as web external --disk-only --diskspec vdb,file="
            + bed.host.folder.resolve("data.external"));
    List<Path> overlays = bed.files("web");
    byte[] frozen = Files.readAllBytes(files.getLast());
    bed.ok(REVERT);
    assertThat(bed.files("web")).isEqualTo(overlays);
    assertThat(files.getLast()).hasBinaryContent(frozen);
    Path flat = bed.host.folder.resolve("flat");
    sh("qemu-img convert -O raw %s %s", overlays.getLast(), flat);
    assertThat(flat).hasBinaryContent(good.getLast());
  }

  @Test
  void writesToABlockDeviceOnlyIfTheVmWasStoppedHere() throws IOException {
    try (LoopDevice loop = LoopDevice.require(bed.host.folder.resolve("volume"), 8 << 20)) {
      UserPrincipal owner = Files.getOwner(loop.path());
      try (Closeable _ = () -> Files.setOwner(loop.path(), owner)) {
        Files.setOwner(loop.path(), Files.getOwner(bed.host.folder));
        bed.define(
            VirtInstall.BIOS,
            "web",
            MirrorBed.disk(loop.path(), "vda")
                    .replace("type='file'", "type='block'")
                    .replace("file=", "dev=")
                + bed.encryptedDisk("vdb"));
        bed.protect("web", "--plain-mirror");
        sh("qemu-io -f raw -c 'write -P 1 0 1M' %s", loop.path());
        bed.ok("vm snapshot web@good");
        byte[] good = Files.readAllBytes(loop.path());
        sh("qemu-io -f raw -c 'write -P 2 512k 2M' %s", loop.path());
        assertThat(bed.fails(REVERT)).contains("vdb", "is encrypted");
        assertThat(bed.fails(REVERT + " --exclude vdb")).contains("another host");
        bed.virsh("start web --paused; destroy web");
        bed.ok(REVERT + " --exclude vdb");
        assertThat(Arrays.mismatch(Files.readAllBytes(loop.path()), good)).isEqualTo(-1);
        bed.virsh("start web --paused; destroy web");
      }
    }
  }
}
