// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.system.FindingCode;
import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import org.jspecify.annotations.Nullable;

/// What other programs do to a protected VM.
enum OtherTool {
  EXTERNAL_SNAPSHOTS(FindingCode.FOREIGN_SNAPSHOT),
  INTERNAL_SNAPSHOTS(FindingCode.FOREIGN_SNAPSHOT),
  BACKUP_SCRIPT(null),
  FORGOTTEN_OVERLAY(FindingCode.FOREIGN_OVERLAY),
  OLD_DEFINITION(null),
  NEW_DOMAIN(null),
  VIRT_XML(null),
  BLOCK_PULL(FindingCode.CHAIN_CHANGED),
  BLOCK_COPY(FindingCode.DISK_DISPLACED),
  REBASE(FindingCode.CHAIN_CHANGED),
  CONVERTED_ACTIVE_LAYER(FindingCode.CHAIN_CHANGED),
  CONVERTED_SNAPSHOT(FindingCode.CHAIN_CHANGED),
  COPIED_POOL(FindingCode.DISK_DISPLACED);

  /// Null if protection continues by itself.
  private final @Nullable FindingCode finding;

  OtherTool(@Nullable FindingCode finding) {
    this.finding = finding;
  }

  /// No write is lost, and protection continues, at once or after the first fix.
  void verify(OtherToolsBed bed, boolean running) throws IOException {
    bed.power(running);
    apply(bed);
    if (finding == null) {
      bed.ok("upkeep");
    } else {
      bed.power(running);
      bed.write();
      bed.host.passHours(24);
      assertThat(bed.run("upkeep").code()).as("upkeep").isOne();
      assertThat(bed.run("status").code()).as("status").isNotZero();
      bed.fix(finding);
    }
    bed.power(running);
    bed.assertProtected();
  }

  private void apply(OtherToolsBed bed) throws IOException {
    Path other = bed.folder.resolve(bed.newName());
    switch (this) {
      case EXTERNAL_SNAPSHOTS -> {
        bed.libvirtSnapshot("--disk-only");
        bed.write();
        bed.libvirtSnapshot("--disk-only --diskspec vda,file=" + other);
      }
      case INTERNAL_SNAPSHOTS -> {
        String first = bed.libvirtSnapshot("");
        bed.write();
        bed.libvirtSnapshot("");
        bed.virsh("snapshot-revert web " + first);
        bed.data = new ArrayList<>(bed.snapshots.get(first));
      }
      case BACKUP_SCRIPT -> {
        bed.power(true);
        FORGOTTEN_OVERLAY.apply(bed);
        bed.write();
        bed.ok("upkeep");
        bed.ok("status");
        Path overlay = bed.top();
        bed.virsh("blockcommit web vda --active --shallow --pivot");
        Files.delete(overlay);
      }
      case FORGOTTEN_OVERLAY ->
          bed.virsh(
              "snapshot-create-as web --disk-only --no-metadata --diskspec vda,file=" + other);
      case OLD_DEFINITION -> {
        String old = bed.host.libvirt.stored("web");
        bed.snapshot();
        bed.write();
        bed.host.libvirt.store(old);
      }
      case NEW_DOMAIN -> {
        bed.power(false);
        String definition = bed.host.libvirt.stored("web");
        bed.virsh("undefine web");
        bed.host.libvirt.store(definition.replaceFirst("<uuid>.*</uuid>", ""));
      }
      case VIRT_XML ->
          FindingBed.shell(
              "XDG_CACHE_HOME=%s virt-xml --connect '%s' web --edit target=vda --disk discard=unmap"
                  .formatted(bed.folder, bed.host.daemon.uri()));
      case BLOCK_PULL -> {
        bed.power(true);
        bed.virsh("blockpull web vda --wait");
      }
      case BLOCK_COPY -> {
        bed.power(true);
        bed.virsh("blockcopy web vda %s --transient-job --pivot".formatted(other));
      }
      case REBASE -> {
        bed.power(false);
        FindingBed.shell("qemu-img rebase -b '' " + bed.top());
      }
      case CONVERTED_ACTIVE_LAYER, CONVERTED_SNAPSHOT -> {
        bed.power(false);
        Path layer = bed.top();
        if (this == CONVERTED_SNAPSHOT) {
          bed.snapshot();
          bed.ok("upkeep");
        }
        OtherToolsBed.img("convert -c -O qcow2 %s %s".formatted(layer, other));
        LibvirtDaemon.give(Files.move(other, layer, StandardCopyOption.REPLACE_EXISTING));
      }
      case COPIED_POOL -> {
        bed.power(false);
        FindingBed.shell("cp -a %s/pool %s".formatted(bed.folder, other));
        bed.host.libvirt.store(
            bed.host.libvirt.stored("web").replace(bed.folder + "/pool", other.toString()));
      }
    }
  }
}
