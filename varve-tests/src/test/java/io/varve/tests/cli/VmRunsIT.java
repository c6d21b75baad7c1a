// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;

import io.varve.api.run.Run;
import io.varve.api.run.RunVm;
import io.varve.ops.json.ApiJson;
import io.varve.ops.run.RunText;
import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The runs and the verdict of a host with direct backups, mirrors and adopted VMs.
@Tag("libvirt")
class VmRunsIT {
  private static Run last(DirectBed bed) {
    return ApiJson.read(bed.vms.ok("runs last --json"), Run.class);
  }

  @Test
  void eachKindOfVmHasItsResult() throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.startWithoutHook();
        DirectBed bed = new DirectBed(daemon)) {
      MirrorBed vms = bed.vms;
      bed.startWithData("direct", "direct.raw", 8);
      bed.startWithData("mirrored", "mirrored.raw", 8);
      bed.host.vm("adopted");
      vms.ok(
          "vm protect --all --direct --pool p --keep 7d --to repo::usb --libvirt " + daemon.uri());
      assertThat(last(bed).vms())
          .extracting(RunVm::name)
          .containsExactly("adopted", "direct", "mirrored");
      assertThat(last(bed).vms().get(1).readBytes()).isEqualTo(8 << 20);
      assertThat(last(bed).vms().get(1).storedBytes()).isBetween(8L << 20, 9L << 20);
      vms.ok("vm protect mirrored --no-direct --to none --yes");
      assertThat(vms.fails("status")).contains("it lacks what the rule for all domains has");
      vms.ok("vm protect --all --except mirrored --libvirt " + daemon.uri());
      assertThat(vms.ok("status"))
          .containsPattern(
              "^no problems found; 2 of \\d+ VMs backed up \\(2 only to the same file system\\), 1"
                  + " with snapshots only");

      List.of("direct", "mirrored")
          .forEach(vm -> assertThatCode(() -> vms.write(vm)).doesNotThrowAnyException());
      bed.host.write("p/adopted", 7);
      bed.night();
      assertThat(last(bed).vms())
          .extracting(RunText::result)
          .containsExactly("backed up", "backed up", "snapshotted");
      assertThat(last(bed).vms())
          .allSatisfy(vm -> {
            assertThat(vm.consistency()).as(vm.name()).isNotNull();
            assertThat(vm.readBytes()).as(vm.name()).isPositive();
            assertThat(vm.storedBytes()).as(vm.name()).isPositive();
          });

      vms.define("new");
      vms.define("lost");
      Files.delete(vms.files("lost").getFirst());
      vms.write("direct");
      assertThat(vms.fails("backup now")).contains("! lost: ");
      assertThat(last(bed).vms())
          .extracting(vm -> vm.name() + " " + vm.state().hasSucceeded())
          .containsExactly("adopted true", "direct true", "lost false", "new true");
      bed.assertNewestIsCurrent("usb", "direct");
      bed.assertNewestIsCurrent("usb", "new");
      assertThat(vms.ok("audit --limit 1")).contains("backUpHost", "failed");
      assertThat(Files.readString(bed.host.hookLog)).contains("VM lost");
    }
  }
}
