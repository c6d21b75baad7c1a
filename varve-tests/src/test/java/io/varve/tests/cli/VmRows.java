// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static io.varve.tests.cli.FindingRow.RUN;
import static io.varve.tests.cli.FindingRow.byHand;
import static io.varve.tests.cli.FindingRow.row;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.testkit.VirtInstall;
import io.varve.tests.cli.FindingRow.Trait;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/// The rows of [FindingTableIT] for VMs and their definitions.
final class VmRows {
  static final List<FindingRow> ALL =
      List.of(
          row(
              FindingCode.HYPERVISOR_UNREACHABLE,
              "stopped under two VMs",
              VmRows::stopLibvirt,
              byHand(bed -> {
                bed.daemon.restart();
                bed.upkeep();
              })),
          row(
              FindingCode.SERVER_DOWN,
              "stopped under two VMs",
              bed -> serve(bed, "web", "db").close(),
              RUN),
          row(
              FindingCode.VM_UNAVAILABLE,
              "a damaged record",
              VmRows::damageRecord,
              byHand(bed -> {
                bed.ok("vm remove web");
                bed.libvirt.add("web");
              })),
          row(
              FindingCode.DOMAIN_MISSING,
              "with a replica",
              bed -> {
                bed.protect("vault", "web");
                bed.write("p/web", 2);
                bed.libvirt.virsh("undefine", "web");
              },
              RUN.then(bed -> bed.assertStarts("web")),
              RUN.then(bed -> bed.contents.putAll(Map.of("p/web", 1, "p/web@before-restore", 2))),
              RUN),
          row(
              FindingCode.DOMAIN_MISSING,
              "UEFI without a replica",
              VmRows::undefineUefi,
              VmRows::defineUefi,
              RUN),
          row(
              FindingCode.DOMAIN_MISSING,
              "for longer than the retention",
              bed -> {
                undefineUefi(bed);
                Files.delete(bed.daemon.variables("efi"));
                outlastRetention(bed);
              },
              RUN.then(VmRows::assertRecovered),
              RUN),
          row(
              FindingCode.NETWORK_MISSING,
              "not defined",
              bed -> {
                bed.protect("none", "web");
                bed.libvirt.virsh("attach-interface", "web", "network", "office", "--config");
              },
              byHand(bed -> bed.libvirt.virsh("detach-interface", "web", "network", "--config"))),
          row(
              FindingCode.DEFINITION_WITHHELD,
              "a host device",
              VmRows::restoreWithoutDevice,
              RUN.then(bed -> assertThat(bed.libvirt.stored("again")).contains("0x5678")),
              RUN.then(bed -> assertThat(bed.libvirt.stored("again")).doesNotContain("0x5678"))),
          row(
              FindingCode.FIRMWARE_LOST,
              "for longer than the retention",
              bed -> {
                undefineUefi(bed);
                bed.ok("vm define efi");
                Files.delete(bed.daemon.variables("efi"));
                outlastRetention(bed);
              },
              RUN.then(VmRows::assertRecovered)),
          row(
              FindingCode.DEFINITION_WRONG,
              "the raw format",
              bed -> {
                bed.protect("none", "web");
                bed.libvirt.store(bed.libvirt.stored("web").replace("type='qcow2'", "type='raw'"));
              },
              RUN.then(bed -> bed.assertStarts("web"))),
          row(
              FindingCode.DEFINITION_WRONG,
              "a missing medium",
              bed -> {
                bed.protect("none", "web");
                Path medium = bed.libvirt.image("setup.iso");
                bed.libvirt.virsh(
                    "attach-disk web %s vdb --mode readonly --config".formatted(medium));
                bed.hide(medium);
              },
              byHand(FindingBed::unhide)),
          row(
                  FindingCode.DEFINITION_OUTDATED,
                  "an old copy",
                  bed -> {
                    bed.protect("none", "web");
                    String old = bed.libvirt.stored("web");
                    bed.ok("vm snapshot web@later");
                    bed.write("p/web", 2);
                    bed.libvirt.store(old);
                  },
                  RUN.then(bed -> bed.assertStarts("web")))
              .with(Trait.CLEARED_BY_UPKEEP),
          row(
              FindingCode.DEFINITION_WRONG,
              "a missing file",
              bed -> {
                bed.protect("vault", "web");
                pointAt(bed, bed.folder.resolve("gone.qcow2"));
              },
              RUN.then(bed -> bed.assertStarts("web")).then(FindingBed::upkeep)),
          row(
              FindingCode.DEFINITION_WRONG,
              "edited while running",
              bed -> {
                run(bed);
                pointAt(bed, bed.libvirt.image("old.img"));
              },
              RUN.then(VmRows::restart)),
          row(
              FindingCode.DEFINITION_WRONG,
              "a live disk only",
              bed -> {
                run(bed);
                bed.libvirt.virsh("detach-disk web vda --config");
              },
              RUN.then(VmRows::restart)),
          row(
              FindingCode.DEFINITION_WRONG,
              "a disk detached while off",
              VmRows::detachDisk,
              byHand(VmRows::attachDisk).then(FindingBed::upkeep),
              RUN),
          row(
              FindingCode.DEFINITION_WRONG,
              "a detached disk, after the next snapshots",
              bed -> {
                detachDisk(bed);
                bed.libvirt.start("web");
                for (int day = 0; day < 2; day++) {
                  bed.passHours(24);
                  // The hook gets the finding once a day.
                  Files.writeString(bed.hookLog, "");
                  bed.upkeep();
                }
                assertThat(bed.ok("backup list store -H").lines())
                    .as("with the disk's last backup")
                    .hasSize(2);
              },
              byHand(bed -> {
                bed.libvirt.virsh("destroy", "web");
                attachDisk(bed);
                bed.passHours(24);
                bed.upkeep();
              }),
              RUN),
          row(
              FindingCode.DEFINITION_WRONG,
              "a detached export",
              bed -> {
                bed.atEnd(serve(bed, "web")::close);
                bed.ok("detach p/web");
              },
              RUN),
          row(
              FindingCode.DISK_DELETED,
              "in its grace period",
              bed -> deleteDisk(bed, "24h"),
              RUN.then(bed -> bed.assertStarts("web")).then(FindingBed::upkeep),
              byHand(VmRows::startWithoutDisk),
              RUN.then(VmRows::endProtection)),
          row(
              FindingCode.DISK_DELETED,
              "permanently",
              bed -> deleteDisk(bed, "none"),
              RUN.then(bed -> bed.assertStarts("web")).then(FindingBed::upkeep),
              byHand(VmRows::startWithoutDisk),
              RUN.then(VmRows::endProtection)),
          row(
              FindingCode.DISK_UNCOVERED,
              "two disks of a protected VM",
              bed -> {
                bed.protect("vault", "web");
                attach(bed, "vdb");
                attach(bed, "vdc");
              },
              RUN,
              RUN),
          row(
              FindingCode.DISK_UNCOVERED,
              "only followed",
              bed -> {
                bed.vm("web");
                bed.pool("vault");
                bed.ok("vm replicate web vault --follow");
                attach(bed, "vdb");
              },
              RUN,
              RUN),
          row(
              FindingCode.DISK_UNCOVERED,
              "only a pool's schedule",
              bed -> {
                bed.vm("web");
                bed.ok("schedule set pool:p --keep 7d");
                bed.upkeep();
                attach(bed, "vdb");
              },
              RUN,
              RUN),
          row(
                  FindingCode.PROTECTION_SUSPENDED,
                  "removed",
                  bed -> {
                    bed.protect("vault", "web");
                    bed.ok("vm remove web");
                  },
                  byHand(bed -> bed.libvirt.add("web")),
                  RUN)
              .with(Trait.ADVICE),
          row(
                  FindingCode.START_UNGUARDED,
                  "no libvirt hook",
                  VmRows::removeHook,
                  (_, fix) ->
                      FindingBed.shell(fix.description().replaceFirst(".*: (?=install )", "")))
              .with(Trait.ADVICE, Trait.SYSTEM_DAEMON));

  private VmRows() {}

  private static void stopLibvirt(FindingBed bed) throws IOException {
    bed.protect("vault", "web", "db");
    bed.atEnd(bed.daemon::restart);
    bed.daemon.stop();
    bed.passHours(27);
    bed.upkeep();
  }

  private static TypedServer serve(FindingBed bed, String... vms) throws IOException {
    bed.protect("none", vms);
    TypedServer server = bed.libvirt.serve("--group", bed.libvirt.group());
    for (String vm : vms) {
      bed.ok("attach p/" + vm + " --vm " + vm);
    }
    return server;
  }

  private static void damageRecord(FindingBed bed) throws IOException {
    bed.protect("none", "web");
    try (Stream<Path> files = Files.list(bed.home.resolve("vms"))) {
      Files.writeString(
          files
              .filter(file -> file.getFileName().toString().startsWith("web"))
              .findFirst()
              .orElseThrow(),
          "damaged");
    }
  }

  private static void restoreWithoutDevice(FindingBed bed) throws IOException {
    bed.vm("web");
    bed.libvirt.store(
        bed.libvirt
            .stored("web")
            .replace(
                "</devices>",
                "<hostdev type='usb'><source><vendor id='0x1234'/><product id='0x5678'/></source>"
                    + "</hostdev></devices>"));
    bed.pool("vault");
    bed.ok("replica send vm:web vault");
    bed.ok("vm restore vault/web --pool p --as again --libvirt " + bed.daemon.uri());
  }

  private static void undefineUefi(FindingBed bed) throws IOException {
    bed.libvirt.define(
        VirtInstall.UEFI,
        "efi",
        "<devices>%s<interface type='user'><rom enabled='no'/></interface></devices>"
            .formatted(bed.libvirt.diskXml("efi", "vda")));
    bed.libvirt.start("efi");
    bed.ok("vm protect efi --keep 7d");
    bed.libvirt.virsh("destroy", "efi");
    bed.write("p/efi", 2);
    Files.writeString(
        bed.folder.resolve("identity"), bed.libvirt.virsh("domuuid efi; domiflist efi"));
    bed.libvirt.virsh("undefine efi --keep-nvram");
  }

  /// Newer variables stay, and missing ones come from the snapshot.
  private static void defineUefi(FindingBed bed, Fix fix) throws IOException {
    Path variables = bed.daemon.variables("efi");
    byte[] saved = Files.readAllBytes(variables);
    byte[] newer = saved.clone();
    newer[newer.length - 1] ^= 1;
    Files.write(variables, newer);
    bed.follow(fix);
    assertThat(variables).hasBinaryContent(newer);
    bed.libvirt.virsh("undefine efi --nvram");
    bed.follow(fix);
    assertThat(variables).hasBinaryContent(saved);
    assertThat(bed.folder.resolve("identity"))
        .hasContent(bed.libvirt.virsh("domuuid efi; domiflist efi"));
    assertThat(bed.ok("vm define efi")).contains("unchanged");
    bed.assertStarts("efi");
  }

  private static void run(FindingBed bed) throws IOException {
    bed.protect("none", "web");
    bed.libvirt.start("web");
  }

  private static void restart(FindingBed bed) throws IOException {
    bed.libvirt.virsh("destroy", "web");
    bed.assertStarts("web");
  }

  private static void pointAt(FindingBed bed, Path file) throws IOException {
    bed.libvirt.store(
        bed.libvirt.stored("web").replace(bed.libvirt.file("p/web").toString(), file.toString()));
  }

  private static void attach(FindingBed bed, String device) throws IOException {
    bed.libvirt.virsh(
        "attach-disk web %s %s --config".formatted(bed.libvirt.image(device + ".img"), device));
  }

  private static void detachDisk(FindingBed bed) throws IOException {
    bed.pool("vault");
    bed.repository();
    bed.libvirt.define(
        "web",
        "<devices>%s%s</devices>"
            .formatted(bed.libvirt.diskXml("web", "vda"), bed.libvirt.diskXml("data", "vdb")));
    bed.write("p/data", 2);
    bed.ok("vm protect web --keep 1d --to vault --to repo::store");
    bed.libvirt.virsh("detach-disk web vdb --config");
  }

  private static void attachDisk(FindingBed bed) throws IOException {
    bed.libvirt.virsh(
        "attach-disk web %s vdb --config --subdriver qcow2".formatted(bed.libvirt.file("p/data")));
  }

  private static void deleteDisk(FindingBed bed, String grace) throws IOException {
    bed.pool("vault");
    bed.libvirt.define(
        "web",
        "<devices>%s%s</devices>"
            .formatted(bed.libvirt.diskXml("web", "vda"), bed.libvirt.diskXml("data", "vdb")));
    bed.write("p/web", 1);
    bed.write("p/data", 2);
    bed.ok("vm protect web --keep 7d --to vault --dest-keep all");
    bed.ok("replica forget vm:web vault");
    bed.ok("disk delete p/data --with-snapshots --yes --grace " + grace);
  }

  private static void startWithoutDisk(FindingBed bed) throws IOException {
    bed.contents.remove("p/data");
    bed.libvirt.virsh("detach-disk web vdb --config");
    bed.assertStarts("web");
    bed.ok("vm snapshot web@without");
  }

  private static void endProtection(FindingBed bed) throws IOException {
    bed.contents.remove("p/data");
    bed.giveUpTheRest();
  }

  private static void removeHook(FindingBed bed) throws IOException {
    Path installed = bed.daemon.hooks().resolve("qemu.d/varve");
    setProperty(bed, "varve.hook", Files.move(installed, bed.folder.resolve("original")));
    setProperty(bed, "varve.libvirt.hooks", bed.daemon.hooks());
    bed.protect("none", "web", "db");
  }

  private static void setProperty(FindingBed bed, String name, Path value) {
    String before = System.setProperty(name, value.toString());
    bed.atEnd(() -> System.getProperties().compute(name, (_, _) -> before));
  }

  private static void outlastRetention(FindingBed bed) throws IOException {
    bed.ok("schedule set vm:efi --keep 1d --yes");
    for (int day = 0; day < 3; day++) {
      bed.passHours(24);
      // The hook gets the finding once a day.
      Files.writeString(bed.hookLog, "");
      bed.upkeep();
    }
  }

  private static void assertRecovered(FindingBed bed) throws IOException {
    assertThat(bed.daemon.variables("efi")).isNotEmptyFile();
    bed.ok("upkeep");
    bed.assertStarts("efi");
  }
}
