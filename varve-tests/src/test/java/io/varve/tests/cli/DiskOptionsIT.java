// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.testkit.Effort;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/// Snapshot, refresh, flatten and move under a running domain, with the options of libvirt's disks
/// that change QEMU's block graph or its nodes. Each works, or is refused without a pause.
@Tag("libvirt")
class DiskOptionsIT {
  private static final String VM = "copy";
  private static final int CLUSTER = 64 << 10;
  private static final String NEVER_PAUSED = "running (booted)";
  private static final String THROTTLE_GROUPS =
      """
      <throttlegroups>
        <throttlegroup><group_name>a</group_name><total_iops_sec>9000</total_iops_sec></throttlegroup>
        <throttlegroup><group_name>b</group_name><total_iops_sec>8000</total_iops_sec></throttlegroup>
      </throttlegroups>
      """;
  private static final String THROTTLE_FILTERS =
      "<throttlefilters><throttlefilter group='a'/><throttlefilter group='b'/></throttlefilters>";

  private static LibvirtDaemon daemon;
  private static boolean libvirt11;
  private RefreshBed bed;

  /// Edits of a domain with one plain virtio disk, as pairs of a text and its replacement.
  record Option(String name, boolean needsLibvirt11, String... edits) {
    Option(String name, String... edits) {
      this(name, false, edits);
    }

    @Override
    public String toString() {
      return name;
    }
  }

  private static Option driver(String attributes) {
    return new Option(attributes, "<driver ", "<driver " + attributes + " ");
  }

  private static Option element(String xml) {
    return new Option(xml, "</disk>", xml + "</disk>");
  }

  private static Option bus(String bus, String device, String controller) {
    String target = "dev='%s' bus='%s'".formatted(device, bus);
    return new Option(bus, "dev='vda'", target, "</devices>", controller + "</devices>");
  }

  private static Option throttleFilters(String driver) {
    return new Option(
        "throttlefilters " + driver,
        true,
        "<devices>",
        THROTTLE_GROUPS + "<devices>",
        "</disk>",
        THROTTLE_FILTERS + "</disk>",
        "<driver ",
        "<driver " + driver + " ");
  }

  static Stream<Option> supported() {
    return Effort.sample(
        Stream.of(
            driver("cache='none' io='native' discard='unmap' detect_zeroes='unmap'"),
            driver("cache='directsync' io='threads' discard='ignore' detect_zeroes='on'"),
            driver("cache='unsafe' io='io_uring' error_policy='stop' rerror_policy='stop'"),
            new Option(
                "iothread, writethrough",
                "<devices>",
                "<iothreads>1</iothreads><devices>",
                "<driver ",
                "<driver iothread='1' cache='writethrough' "),
            new Option(
                "iothreads, discard_no_unref",
                true,
                "<devices>",
                "<iothreads>2</iothreads><devices>",
                "</driver>",
                "<iothreads><iothread id='1'/><iothread id='2'/></iothreads></driver>",
                "<driver ",
                "<driver queues='2' discard='unmap' discard_no_unref='on' "),
            throttleFilters(""),
            throttleFilters("copy_on_read='on'"),
            element(
                "<iotune><total_iops_sec>9000</total_iops_sec><group_name>g</group_name></iotune>"),
            new Option(
                "metadata_cache, blockio, snapshot='no'",
                "</driver>",
                "<metadata_cache><max_size>4194304</max_size></metadata_cache></driver>",
                "</disk>",
                "<blockio logical_block_size='4096' physical_block_size='4096'/></disk>",
                "<disk ",
                "<disk snapshot='no' "),
            element(
                "<backingStore type='file'><format type='qcow2'/><source"
                    + " file='BASE'/><backingStore/></backingStore>"),
            bus("ide", "hda", ""),
            bus("sata", "sda", ""),
            bus("scsi", "sda", "<controller type='scsi' model='virtio-scsi'/>"),
            bus("usb", "sda", "")));
  }

  static Stream<Option> notOpenedAsLayer() {
    return Effort.sample(
        Stream.of(
            new Option("raw", "type='qcow2'", "type='raw'"),
            new Option("shareable", "type='qcow2'", "type='raw'", "</disk>", "<shareable/></disk>"),
            new Option(
                "slices",
                "</source>",
                "<slices><slice type='storage' offset='0' size='262144'/></slices></source>")));
  }

  static Stream<Option> neverWritten() {
    return Effort.sample(
        Stream.of(
            element("<transient/>"),
            element("<transient shareBacking='yes'/>"),
            element("<readonly/>"),
            new Option("cdrom", "device='disk'", "device='cdrom'", "dev='vda'", "dev='hda'")));
  }

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.startWithoutHook();
    String[] version = daemon.virsh("--version").ok().out().strip().split("\\.");
    libvirt11 = Integer.parseInt(version[0]) * 100 + Integer.parseInt(version[1]) >= 1103;
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void createBed() throws IOException {
    bed = new RefreshBed(daemon);
    bed.mergeAtOnce();
  }

  @AfterEach
  void closeBed() throws IOException {
    if (bed != null) {
      bed.close();
    }
  }

  /// Starts the domain on a clone whose first 4 MiB have the pattern 1.
  private void start(Option option) throws IOException {
    assumeTrue(libvirt11 || !option.needsLibvirt11, "it needs libvirt 11.3");
    bed.ok("disk write web 0 --pattern 1 --length 4M");
    bed.ok("snapshot create web@gold");
    bed.ok("clone fast web@gold " + VM);
    String xml =
        """
        <devices><disk type='file' device='disk'>
          <driver name='qemu' type='qcow2'></driver><source file='%s'></source><target dev='vda'/>
        </disk></devices>
        """
            .formatted(bed.file(VM));
    for (int i = 0; i < option.edits.length; i += 2) {
      xml = xml.replace(option.edits[i], option.edits[i + 1]);
    }
    // A raw disk needs whole sectors, and a transient one an overlay beside its file.
    try (RandomAccessFile file = new RandomAccessFile(bed.file(VM).toFile(), "rw")) {
      file.setLength(Math.ceilDiv(file.length(), CLUSTER) * CLUSTER);
    }
    LibvirtDaemon.give(bed.file(VM).getParent());
    bed.start(VM, xml.replace("BASE", bed.file("web@gold").toString()));
  }

  private String state() throws IOException {
    return bed.host.virsh("domstate", VM, "--reason").strip();
  }

  /// Leaves the patterns 1, 3, 0 and 4. The zeros cover data of the backing file.
  private void writeAroundTwoSnapshots() throws IOException {
    // A snapshot of the VM would leave a marked disk out.
    String snapshot =
        bed.host.stored(VM).contains("snapshot='no'") ? "snapshot create" : "vm snapshot";
    bed.write(VM, 2, 1, 1);
    bed.ok(snapshot + " copy@s1");
    bed.write(VM, 3, 1, 1);
    bed.ok(snapshot + " copy@s2");
    bed.write(VM, 0, 2, 1);
    bed.write(VM, 4, 3, 1);
  }

  @ParameterizedTest
  @MethodSource("supported")
  void everythingWorks(Option option) throws IOException {
    start(option);
    String settings = bed.host.liveDiskSettings(VM);
    writeAroundTwoSnapshots();

    assertThat(bed.ok("vm delete copy@s1 --yes").err()).doesNotContain("keeps");
    assertThat(bed.liveLayers(VM)).isEqualTo(3);
    bed.assertVmReads(VM, 1, 3, 0, 4);
    assertThat(bed.ok("clone flatten copy").err()).doesNotContain("keeps");
    bed.write(VM, 5, 4, 1);
    bed.ok("vm move copy --pool p");
    bed.write(VM, 6, 5, 1);

    assertThat(state()).startsWith("running");
    assertThat(bed.host.liveDiskSettings(VM))
        .isEqualTo(settings.replace(bed.store.root() + "/own", bed.host.folder + "/pool"));
    bed.assertVmReads(VM, 1, 3, 0, 4, 5, 6);
    bed.host.virsh("destroy copy; start copy --paused");
    bed.assertStored("p/copy", 1, 3, 0, 4, 5, 6);
  }

  @Test
  void copyOnReadIsCopiedOnlyByALibvirtThatKeepsTheFilter() throws IOException {
    Option option = driver("copy_on_read='on'");
    if (libvirt11) {
      everythingWorks(option);
    } else {
      onlyBlockCopiesAreRefused(option);
    }
  }

  @Test
  void aGraphFromTheCommandLineIsNotCopied() throws IOException {
    onlyBlockCopiesAreRefused(
        new Option(
            "qemu:commandline",
            "</devices>",
            """
            </devices><qemu:commandline><qemu:arg value='-blockdev'/>
              <qemu:arg value='driver=raw,node-name=own,read-only=on,file=libvirt-1-format'/>
            </qemu:commandline>
            """));
  }

  private void onlyBlockCopiesAreRefused(Option option) throws IOException {
    start(option);
    writeAroundTwoSnapshots();

    bed.ok("vm delete copy@s1 --yes");
    // A small delete does not refresh the VM.
    assertThat(run("pool collect own").err()).contains("keeps deleted layers");
    assertThat(bed.ok("clone flatten copy").err()).contains("keeps deleted layers");
    for (String command :
        List.of("vm move copy --pool p", "vm release copy --to " + bed.host.folder)) {
      assertThat(run(command + " --dry-run").err()).contains("Shut the VM down");
      assertThat(run(command).err()).contains("Shut the VM down");
    }
    bed.ok("upkeep");

    assertThat(state()).isEqualTo(NEVER_PAUSED);
    bed.assertVmReads(VM, 1, 3, 0, 4);
    bed.host.virsh("destroy", VM);
    bed.ok("job run");
    bed.ok("vm move copy --pool p");
    bed.host.virsh("start", VM, "--paused");
    bed.assertStored("p/copy", 1, 3, 0, 4);
  }

  private Cli.Result run(String command) {
    return bed.cli.run(command.split(" "));
  }

  @ParameterizedTest
  @MethodSource("notOpenedAsLayer")
  void everythingIsRefused(Option option) throws IOException {
    start(option);
    Path file = bed.file(VM);

    assertThat(run("vm snapshot copy@s1").err()).contains("cannot get a new layer");
    assertThat(run("vm move copy --pool p --with-clones").code()).isNotZero();
    assertThat(run("clone flatten copy").out()).contains("waiting");

    assertThat(state()).isEqualTo(NEVER_PAUSED);
    assertThat(bed.file(VM)).isEqualTo(file);
    bed.host.virsh("destroy", VM);
    bed.ok("job run");
    bed.assertStored(VM, 1, 1, 1, 1);
  }

  @ParameterizedTest
  @MethodSource("neverWritten")
  void aReaderIsNeverPausedAndKeepsItsData(Option option) throws IOException {
    start(option);

    if (option.name.contains("transient")) {
      assertThat(run("vm snapshot copy@s1").err()).contains("is transient");
    } else {
      bed.ok("vm snapshot copy@s1");
      bed.ok("vm snapshot copy@s2");
      bed.ok("vm delete copy@s1 --yes");
      // A small delete does not refresh the VM.
      assertThat(run("pool collect own").err()).contains("keeps deleted layers");
    }
    assertThat(run("vm move copy --pool p --with-clones").code()).isNotZero();
    assertThat(bed.ok("clone flatten copy").out()).contains("waiting");

    assertThat(state()).isEqualTo(NEVER_PAUSED);
    bed.assertVmReads(VM, 1, 1, 1, 1);
    bed.host.virsh("destroy", VM);
    bed.ok("job run");
    bed.host.virsh("start", VM, "--paused");
    bed.assertVmReads(VM, 1, 1, 1, 1);
  }

  @Test
  void anImageWithADataFileIsNotAdopted() throws IOException {
    Path image = bed.host.folder.resolve("image.qcow2");
    Path data = bed.host.folder.resolve("data.raw");
    QemuTools.require()
        .img("create", "-f", "qcow2", "-o", "data_file=" + data, image.toString(), "8M")
        .ok();
    LibvirtDaemon.give(image);
    LibvirtDaemon.give(data);
    bed.start(VM, "<devices>" + LibvirtBed.diskXml(image, "vda") + "</devices>");
    bed.write(VM, 7, 0, 1);

    assertThat(run("vm adopt %s#copy --pool own".formatted(daemon.uri())).err())
        .contains("external data file");

    assertThat(state()).isEqualTo(NEVER_PAUSED);
    bed.assertVmReads(VM, 7);
  }

  private void startWithQueuedMerge() throws IOException {
    start(new Option("plain"));
    writeAroundTwoSnapshots();
    bed.ok("snapshot delete copy@s1 --yes --background");
  }

  private static void failingJobs(Varve varve) {
    assertThatThrownBy(() -> varve.jobs().runAll("own")).isInstanceOf(VarveException.class);
  }

  /// libvirt opens the copy's backing files only at the pivot.
  @Test
  void aRefusedPivotResumesTheGuestOnItsOldFile() throws IOException {
    startWithQueuedMerge();
    Path active = bed.file(VM);
    Path base = bed.file("web@gold");

    bed.run(
        DiskOptionsIT::failingJobs,
        step -> {
          if (step.equals("handover/pivot")) {
            Files.setAttribute(base, "unix:mode", 0);
          }
          return false;
        });

    assertThat(state()).isEqualTo("running (unpaused)");
    assertThat(bed.file(VM)).isEqualTo(active);
    bed.assertVmReads(VM, 1, 3, 0, 4);
  }

  @ParameterizedTest
  @ValueSource(strings = {"handover/start", "handover/pivot", "handover/record"})
  void aFileSystemThatFillsUpDuringThePauseDoesNotKeepTheGuestPaused(String at) throws IOException {
    startWithQueuedMerge();
    List<Path> filler = new ArrayList<>();

    // The copy is complete before the pivot.
    bed.run(
        at.equals("handover/start")
            ? DiskOptionsIT::failingJobs
            : varve -> varve.jobs().runAll("own"),
        step -> step.equals(at) && !filler.add(bed.store.fill()));

    assertThat(state()).isEqualTo("running (unpaused)");
    Files.delete(filler.getFirst());
    bed.ok("pool collect own");
    bed.assertVmReads(VM, 1, 3, 0, 4);
  }

  @Test
  void anOldFileThatStaysOpenDoesNotKeepTheGuestPaused() throws IOException {
    startWithQueuedMerge();
    Path old = bed.file(VM);
    String open =
        """
        {"execute": "blockdev-add", "arguments": {"driver": "qcow2", "node-name": "old",
          "backing": null, "file": {"driver": "file", "filename": "%s"}}}
        """
            .formatted(old);

    bed.run(
        DiskOptionsIT::failingJobs,
        step -> {
          if (step.equals("handover/verify")) {
            assertThat(bed.host.virsh("qemu-monitor-command", VM, open)).contains("return");
          }
          return false;
        });

    assertThat(state()).isEqualTo("running (unpaused)");
    bed.write(VM, 5, 4, 1);
    Cli.Result doctor = run("doctor own --fix");
    assertThat(doctor.out() + doctor.err()).contains("still open for writing");
    assertThat(run("disk path copy").out()).doesNotContain(old.toString());
    bed.host.virsh("destroy", VM);
    run("doctor own --fix");
    assertThat(old).doesNotExist();
    bed.host.virsh("start", VM, "--paused");
    bed.assertVmReads(VM, 1, 3, 0, 4, 5);
  }
}
