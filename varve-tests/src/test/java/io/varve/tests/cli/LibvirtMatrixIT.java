// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.testkit.Effort;
import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// Configurations of libvirt domains against snapshot, delete, revert and clone. Each operation
/// changes only the files of the disks, and the domain still starts afterwards.
@Tag("interop")
@Tag("libvirt")
class LibvirtMatrixIT {
  private static LibvirtDaemon daemon;

  /// Creates the disks of the domain `web` and returns its elements, see [LibvirtBed#define].
  interface Elements {
    String of(LibvirtBed bed) throws IOException;
  }

  /// A configuration.
  ///
  /// @param snapshotNames what each snapshot must name of a disk `vdb` outside the pool
  /// @param cloneNames what the output of the clone must name
  /// @param cloneLacks text of the original's definition that must not be in the clone's
  record Row(
      String name,
      Elements elements,
      List<String> snapshotNames,
      List<String> cloneNames,
      List<String> cloneLacks) {
    Row(String name, Elements elements) {
      this(name, elements, List.of(), List.of(), List.of());
    }

    Row snapshotNames(String... text) {
      return new Row(name, elements, List.of(text), cloneNames, cloneLacks);
    }

    Row cloneNames(String... text) {
      return new Row(name, elements, snapshotNames, List.of(text), cloneLacks);
    }

    Row cloneLacks(String... text) {
      return new Row(name, elements, snapshotNames, cloneNames, List.of(text));
    }

    @Override
    public String toString() {
      return name;
    }
  }

  static Stream<Row> rows() {
    return Effort.sample(
        Stream.of(
            new Row(
                "tuned disks, one on virtio-scsi with an iothread", LibvirtMatrixIT::tunedDisks),
            new Row("devices with host resources", LibvirtMatrixIT::hostResources)
                .cloneNames("graphics vnc", "channel app", "channel pipe", "qemu:commandline")
                .cloneLacks(
                    "/vnc.sock", "/console.log", "/app.sock", "/extra.sock", "52:54:00:47:11"),
            new Row("a libvirt volume outside the pool", LibvirtMatrixIT::volumeOutside)
                .snapshotNames("vdb", "volume.img")
                .cloneNames("vdb")
                .cloneLacks("volume.img"),
            new Row("disks outside the pool", LibvirtMatrixIT::disksOutside)
                .snapshotNames("vdb")
                .cloneNames("vdb")
                .cloneLacks("data.img")));
  }

  private static String tunedDisks(LibvirtBed bed) throws IOException {
    return """
    <iothreads>1</iothreads>
    <metadata><app:note xmlns:app='urn:example'>kept</app:note></metadata>
    <devices>
      <controller type='scsi' model='virtio-scsi'><driver iothread='1'/></controller>
      <disk type='file' device='disk'>
        <driver name='qemu' type='qcow2' cache='writeback' io='threads' discard='ignore'
                detect_zeroes='on' error_policy='report'>
          <metadata_cache><max_size unit='bytes'>4194304</max_size></metadata_cache>
        </driver>
        <source file='%s' startupPolicy='mandatory'><seclabel model='none' relabel='no'/></source>
        <iotune><total_iops_sec>500</total_iops_sec></iotune>
        <serial>abc</serial><target dev='vda'/>
      </disk>
      <disk type='file' device='disk'>
        <driver name='qemu' type='qcow2' discard='unmap'/>
        <source file='%s'/><target dev='sda' bus='scsi'/>
      </disk>
    </devices>
    """
        .formatted(bed.disk("web"), bed.disk("web-logs"));
  }

  private static String hostResources(LibvirtBed bed) throws IOException {
    return """
    <devices>
      %2$s
      <graphics type='vnc'><listen type='socket' socket='%1$s/vnc.sock'/></graphics>
      <serial type='file'><source path='%1$s/console.log'/></serial>
      <channel type='unix'>
        <source mode='bind' path='%1$s/app.sock'/><target type='virtio' name='app'/>
      </channel>
      <channel type='pipe'><source path='%3$s'/><target type='virtio' name='pipe'/></channel>
      <interface type='user'>
        <mac address='52:54:00:47:11:00'/><model type='virtio'/><rom enabled='no'/>
      </interface>
      <video><model type='none'/></video>
    </devices>
    <qemu:commandline>
      <qemu:arg value='-chardev'/>
      <qemu:arg value='socket,id=extra,path=%1$s/extra.sock,server=on,wait=off'/>
    </qemu:commandline>
    """
        .formatted(bed.folder, bed.diskXml("web", "vda"), bed.image("pipe"));
  }

  private static String volumeOutside(LibvirtBed bed) throws IOException {
    bed.image("volume.img");
    bed.virsh("pool-create-as", "volumes", "dir", "--target", bed.folder.toString());
    return """
    <devices>
      %s
      <disk type='volume'><source pool='volumes' volume='volume.img'/><target dev='vdb'/></disk>
    </devices>
    """
        .formatted(bed.diskXml("web", "vda"));
  }

  private static String disksOutside(LibvirtBed bed) throws IOException {
    return """
    <devices>
      %s
      <disk type='file' device='disk'><source file='%s'/><target dev='vdb'/></disk>
      <disk type='file' device='cdrom'><source file='%s'/><target dev='hda'/></disk>
      <disk type='file' device='cdrom'><target dev='hdb'/></disk>
    </devices>
    """
        .formatted(bed.diskXml("web", "vda"), bed.image("data.img"), bed.image("tools.iso"));
  }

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

  @ParameterizedTest
  @MethodSource("rows")
  void snapshotDeleteRevertAndClone(Row row) throws IOException {
    try (LibvirtBed bed = new LibvirtBed(daemon)) {
      bed.define("web", row.elements.of(bed));
      String settings = bed.settings("web");

      snapshot(bed, row, "web@off");
      assertThat(bed.settings("web")).as("after a snapshot, off").isEqualTo(settings);

      bed.start("web");
      String live = bed.liveDiskSettings("web");
      snapshot(bed, row, "web@one");
      snapshot(bed, row, "web@two");
      bed.cli.ok("vm", "delete", "web@one", "--yes");
      assertThat(bed.settings("web")).as("after live snapshots").isEqualTo(settings);
      assertThat(bed.liveDiskSettings("web")).isEqualTo(live);

      cloneBeside(bed, row);

      bed.cli.ok("vm", "revert", "web@two", "--restart", "--yes");
      assertThat(bed.settings("web")).as("after a revert, running").isEqualTo(settings);
      bed.virsh("destroy", "web");

      bed.cli.ok("vm", "revert", "web@off", "--yes");
      assertThat(bed.settings("web")).as("after a revert, off").isEqualTo(settings);
      bed.start("web");
      assertThat(bed.virsh("dumpxml", "web")).contains(bed.file("web").toString());
    }
  }

  @Test
  void pendingEditsSurviveSnapshotsAndARevert() throws IOException {
    try (LibvirtBed bed = new LibvirtBed(daemon)) {
      bed.define("web", tunedDisks(bed));
      bed.start("web");
      String live = bed.liveDiskSettings("web");
      bed.store(
          bed.stored("web")
              .replace("4194304", "8388608")
              .replaceAll("<seclabel [^>]*>", "")
              .replace("dev='sda'", "dev='sdb'"));
      String edited = bed.settings("web");

      bed.cli.ok("vm", "snapshot", "web@one");
      assertThat(bed.settings("web")).isEqualTo(edited);
      assertThat(bed.liveDiskSettings("web")).isEqualTo(live);
      assertThat(bed.stored("web")).contains(bed.file("web-logs").toString());

      bed.cli.ok("vm", "revert", "web@one", "--restart", "--keep-definition", "--yes");
      assertThat(bed.settings("web")).isEqualTo(edited);
      assertThat(bed.virsh("dumpxml", "web")).contains(bed.file("web-logs").toString());

      // A snapshot has the pending edits, and each disk on the device that its guest saw.
      bed.cli.ok("vm", "revert", "web@one", "--restart", "--yes");
      assertThat(bed.settings("web")).isEqualTo(edited.replace("dev='sdb'", "dev='sda'"));
      assertThat(bed.virsh("dumpxml", "web")).contains(bed.file("web-logs").toString());
    }
  }

  /// Earlier versions copied the location of the TPM state into the clone.
  @Test
  void deletingAVmKeepsStateThatAnotherDomainUses() throws IOException {
    try (LibvirtBed bed = new LibvirtBed(daemon)) {
      Path variables = bed.image("vars.fd");
      Path tpm = Files.createDirectory(bed.folder.resolve("tpm"));
      LibvirtDaemon.give(tpm);
      Path keys = bed.image("tpm/tpm2-00.permall");
      // The TPM needs swtpm and libvirt 10.10, as under dev/with-libvirt-backports.
      String device =
          !bed.virsh("version", "--daemon").matches("(?s).*daemon: (9|10\\.\\d)\\..*")
                  && bed.virsh("domcapabilities").contains("<value>emulator</value>")
              ? "<tpm><backend type='emulator'><source type='dir' path='%s'/></backend></tpm>"
              : "";
      for (String vm : List.of("web", "old-clone")) {
        bed.define(vm, "<devices>" + bed.diskXml(vm, "vda") + device.formatted(tpm) + "</devices>");
        bed.store(
            bed.stored(vm)
                .replace(
                    "</os>",
                    "<loader readonly='yes' type='pflash'>%s</loader><nvram>%s</nvram></os>"
                        .formatted(bed.image("code.fd"), variables)));
      }
      bed.cli.ok("vm", "clone", "web", "test");
      assertThat(bed.stored("test")).doesNotContain(tpm.toString(), variables.toString());

      bed.cli.ok("vm", "delete", "test", "--undefine", "--yes");
      bed.cli.ok("vm", "delete", "old-clone", "--undefine", "--yes");
      assertThat(variables).exists();
      assertThat(keys).exists();

      bed.cli.ok("vm", "delete", "web", "--undefine", "--yes");
      assertThat(variables).doesNotExist();
    }
  }

  @Test
  void deletingAVmIsRefusedWhileAnotherVmHasItsDisk() throws IOException {
    try (LibvirtBed bed = new LibvirtBed(daemon)) {
      String devices = "<devices>" + bed.diskXml("web", "vda") + "</devices>";
      bed.define("web", devices);
      bed.define("old-clone", devices);

      assertThat(bed.cli.run("vm", "delete", "old-clone", "--undefine", "--yes").err())
          .contains("p/web", "VM 'web'");
      assertThat(bed.file("web")).exists();
    }
  }

  @Test
  void aServedVmIsShownClonedAndDetachedLikeOthers() throws IOException {
    try (LibvirtBed bed = new LibvirtBed(daemon)) {
      bed.define("web", tunedDisks(bed));
      String settings = bed.settings("web");
      bed.cli.ok("vm", "snapshot", "web@one");
      try (TypedServer _ = bed.serve("--group", bed.group())) {
        bed.cli.ok("attach", "web", "--vm", "web");
        bed.cli.ok("attach", "web-logs", "--vm", "web");
        bed.start("web");
        assertThat(bed.cli.ok("vm", "show", "web").out())
            .contains("paused", "vda", "p/web", "sda", "p/web-logs", "@one");

        bed.cli.ok("vm", "clone", "web", "test");
        assertThat(bed.stored("test")).contains("name='p/test'").doesNotContain("p/web");
        bed.start("test");
        bed.virsh("destroy", "test");
        bed.cli.ok("vm", "delete", "test", "--undefine", "--yes");
        assertThat(bed.cli.ok("disk", "list").out())
            .contains("p/web-logs")
            .doesNotContain("p/test");

        bed.virsh("destroy", "web");
        bed.cli.ok("detach", "web", "--force");
        bed.cli.ok("detach", "web", "--vm", "web");
      }
      bed.cli.ok("detach", "web-logs", "--vm", "web");
      assertThat(bed.settings("web")).isEqualTo(settings);
      bed.cli.ok("vm", "snapshot", "web@two");
      bed.start("web");
      assertThat(bed.virsh("dumpxml", "web")).contains(bed.file("web").toString());
    }
  }

  @Test
  void attachWarnsIfQemuMayNotOpenTheSocket() throws IOException {
    assumeTrue(System.getProperty("user.name").equals("root"), "QEMU must run as another user");
    try (LibvirtBed bed = new LibvirtBed(daemon)) {
      bed.define("web", "<devices>" + bed.diskXml("web", "vda") + "</devices>");
      try (TypedServer _ = bed.serve()) {
        Files.setPosixFilePermissions(bed.folder, PosixFilePermissions.fromString("---r-xr-x"));

        assertThat(bed.cli.ok("attach", "web", "--vm", "web").err())
            .contains("warning: VM 'web' cannot start", "--group " + bed.group(), bed.folder + "'");
      }
    }
  }

  private static void snapshot(LibvirtBed bed, Row row, String snapshot) {
    if (row.snapshotNames.isEmpty()) {
      bed.cli.ok("vm", "snapshot", snapshot);
    } else {
      assertThat(bed.cli.refused(1, "vm", "snapshot", snapshot).err()).contains(row.snapshotNames);
      assertNames(bed.cli.ok("vm", "snapshot", snapshot, "--exclude", "vdb"), row.snapshotNames);
    }
  }

  /// The clone starts while its original runs.
  private static void cloneBeside(LibvirtBed bed, Row row) throws IOException {
    assertNames(bed.cli.ok("vm", "clone", "web@two", "test"), row.cloneNames);
    String clone = bed.stored("test");
    String original = bed.stored("web");
    assertThat(clone).contains(bed.file("test").toString());
    for (String text : row.cloneLacks) {
      assertThat(original).contains(text);
      assertThat(clone).doesNotContain(text);
    }
    bed.start("test");
    bed.virsh("destroy", "test");
    bed.cli.ok("vm", "delete", "test", "--undefine", "--yes");
  }

  private static void assertNames(Cli.Result result, List<String> names) {
    names.forEach(name -> assertThat(result.out() + result.err()).contains(name));
  }
}
