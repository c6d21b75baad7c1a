// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.pool.Pool;
import io.varve.api.pool.PoolList;
import io.varve.api.protection.Status;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Redundancy;
import io.varve.ops.json.ApiJson;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The recipe for a second drive in docs/guide/leave-disks.md, from the set-up to a new host.
@Tag("libvirt")
class SecondDriveIT {
  /// Has the same path on both hosts.
  private Path images;

  @Test
  void theDriveAloneProtectsAndRestoresTheHost() throws IOException {
    // The hook's mount namespace would not see the drive.
    try (LibvirtDaemon fresh = LibvirtDaemon.startWithoutHook();
        ScratchFileSystem drive = ScratchFileSystem.tmpfs(fresh.images(), 64 << 20)) {
      Path pool = Files.createDirectory(drive.root().resolve("varve"));
      LibvirtDaemon.give(pool);
      images = directory(fresh, "guests");
      try (LibvirtDaemon old = LibvirtDaemon.startWithoutHook()) {
        Cli varve = new Cli(old.images().resolve("home"));
        protect(old, varve, pool);
        adviseAndRefuse(old, varve);
      }
      Files.delete(images.resolve("shop.raw"));
      Files.delete(images.resolve("db.raw"));
      restore(fresh, pool);
      try (LibvirtDaemon spare = LibvirtDaemon.startWithoutHook()) {
        restoreIntoPool(spare, pool);
      }
    }
  }

  private void protect(LibvirtDaemon libvirt, Cli varve, Path pool) throws IOException {
    define(libvirt, "shop");
    define(libvirt, "db");
    libvirt.virsh("start shop --paused; autostart db").ok();
    ok(varve, "pool create second " + pool);
    assertThat(ok(varve, "vm protect --all --pool second --keep 7d --libvirt " + libvirt.uri()))
        .doesNotContain("lost with");
    ok(varve, "vm protect db --keep 9d");
    ok(varve, "upkeep");
    assertThat(redundancy(varve, "shop")).isEqualTo(new Redundancy(true, List.of()));
    assertThat(ok(varve, "status")).doesNotContain("lost with");
  }

  private void adviseAndRefuse(LibvirtDaemon libvirt, Cli varve) throws IOException {
    String lab = libvirt.uri() + "#lab";
    Path image = define(libvirt, "lab");
    for (String command : List.of("vm adopt %s", "vm protect %s --keep 7d --yes")) {
      assertThat(varve.run(command.formatted(lab).split(" ")).code()).as(command).isEqualTo(2);
    }
    assertThat(image).exists();

    for (String name : List.of("main", "beside")) {
      ok(varve, "pool create %s %s".formatted(name, directory(libvirt, name)));
    }
    assertThat(ok(varve, "vm protect %s --pool main --keep 7d --yes".formatted(lab)))
        .contains("snapshots only");
    assertThat(ok(varve, "status")).containsPattern("snapshots only.*: lab\n");
    assertThat(ok(varve, "vm protect lab --to beside --yes"))
        .contains("beside is on the same file system");
    assertThat(redundancy(varve, "lab")).isEqualTo(new Redundancy(false, List.of("beside")));
    assertThat(ok(varve, "status"))
        .contains("beside is on the same file system as the disks of lab");
    assertThat(ApiJson.read(ok(varve, "pool list --json"), PoolList.class).pools())
        .filteredOn(Pool::backup)
        .extracting(Pool::name)
        .containsExactlyInAnyOrder("beside", "second");
  }

  private void restoreIntoPool(LibvirtDaemon libvirt, Path pool) throws IOException {
    Cli varve = new Cli(libvirt.images().resolve("home"));
    ok(varve, "pool rescan " + pool);
    ok(varve, "pool create new " + directory(libvirt, "new"));
    String restore = "vm restore second --all --yes --pool new --libvirt " + libvirt.uri();
    assertThat(varve.run(restore.split(" ")).out())
        .as("the drive's own mirrors do not confirm the images")
        .contains("--attach " + images.resolve("db.raw"));
    Files.delete(images.resolve("shop.raw"));
    Files.delete(images.resolve("db.raw"));
    String output = ok(varve, restore + " --start");

    assertThat(libvirt.virsh("list --name --state-running").ok().out().strip()).isEqualTo("shop");
    for (String vm : List.of("shop", "db")) {
      Path copy = libvirt.images().resolve(vm + ".copy");
      ok(varve, "disk export new/%s %s --format raw".formatted(vm, copy));
      assertThat(copy).hasBinaryContent(content(vm));
    }
    Pattern.compile("varve (vm (protect \\S+ --off|remove \\S+))")
        .matcher(output)
        .results()
        .forEach(command -> ok(varve, command.group(1)));
    ok(varve, "upkeep");
    assertThat(status(varve).vms()).hasSize(2).allMatch(vm -> vm.protection().stopped());
    // For each VM, one fix renames its old mirror and one adds the destination.
    for (int step = 0; step < 4; step++) {
      AttentionItem finding = status(varve).attention().getFirst();
      assertThat(finding.code()).isEqualTo(FindingCode.RESTORE_INCOMPLETE);
      ok(varve, finding.fix().command().substring("varve ".length()));
    }
    ok(varve, "upkeep");
    ok(varve, "status");
    assertThat(redundancy(varve, "db").otherStorage()).isTrue();
    assertThat(ok(varve, "snapshot list second/db-mirror")).contains("auto-");
    libvirt.virsh("destroy", "shop").ok();
  }

  private void restore(LibvirtDaemon libvirt, Path pool) throws IOException {
    Cli varve = new Cli(libvirt.images().resolve("home"));
    ok(varve, "pool rescan " + pool);
    String restore = "vm restore second --all --yes --libvirt " + libvirt.uri();
    ok(varve, restore + " --pool second --to-original --trust-definition --start");

    assertThat(libvirt.virsh("list --name --state-running").ok().out().strip()).isEqualTo("shop");
    assertThat(libvirt.virsh("list --name --all --autostart").ok().out().strip()).isEqualTo("db");
    assertThat(ok(varve, "vm protect db --show -H")).contains("keep\t9d\tvm");
    for (String vm : List.of("shop", "db")) {
      Path image = images.resolve(vm + ".raw");
      assertThat(libvirt.virsh("domblklist", vm).ok().out()).contains(image.toString());
      assertThat(image).hasBinaryContent(content(vm));
      ok(varve, "vm snapshot " + vm + "@again");
      assertThat(ok(varve, "snapshot list second/" + vm)).contains("auto-", "again");
    }
    ok(varve, "upkeep");
    assertThat(redundancy(varve, "shop").otherStorage()).isTrue();
    assertThat(ok(varve, "vm protect shop --show -H")).contains("keep\t7d\trule");
    libvirt.virsh("destroy", "shop").ok();
  }

  private static Status status(Cli varve) {
    return ApiJson.read(varve.run("status", "--json").out(), Status.class);
  }

  private static Redundancy redundancy(Cli varve, String vm) {
    return ApiJson.read(ok(varve, "status --json"), Status.class).vms().stream()
        .filter(row -> row.name().equals(vm))
        .findFirst()
        .orElseThrow()
        .redundancy();
  }

  private Path define(LibvirtDaemon libvirt, String vm) throws IOException {
    Path image = Files.write(images.resolve(vm + ".raw"), content(vm));
    LibvirtDaemon.give(image);
    VirtInstall.BIOS.define(
        libvirt, vm, 32, "<devices>" + MirrorBed.disk(image, "vda") + "</devices>");
    return image;
  }

  private static byte[] content(String vm) {
    byte[] content = new byte[1 << 20];
    new Random(vm.hashCode()).nextBytes(content);
    return content;
  }

  private static Path directory(LibvirtDaemon libvirt, String name) throws IOException {
    Path directory = Files.createDirectory(libvirt.images().resolve(name));
    LibvirtDaemon.give(directory);
    return directory;
  }

  private static String ok(Cli varve, String command) {
    Cli.Result result = varve.run(command.split(" "));
    assertThat(result.code()).as("%s:%n%s%s", command, result.out(), result.err()).isZero();
    return result.out();
  }
}
