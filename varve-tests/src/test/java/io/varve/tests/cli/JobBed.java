// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.Restic;
import io.varve.testkit.S3Server;
import io.varve.testkit.ToolRun;
import io.varve.testkit.VirtInstall;
import io.varve.tests.cli.JobScenario.Destination;
import io.varve.tests.cli.JobScenario.SetUp;
import io.varve.tests.cli.JobScenario.State;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/// A new home with the VM of a [JobScenario]. Its disk has a file system with the file `/greeting`,
/// and behind that a marker that the guest changes.
final class JobBed implements AutoCloseable {
  static final String GREETING = "hello from the guest";

  final LibvirtBed host;
  final String vm;

  /// As `--to` takes it; null for none.
  final String destination;

  private final JobScenario scenario;
  private final LibvirtDaemon daemon;
  private final String ssh;
  private final Cli cli;
  private TypedServer server;

  JobBed(JobScenario scenario, String vm, LibvirtDaemon daemon, SshDaemon sshd, S3Server s3)
      throws IOException {
    this.scenario = scenario;
    this.vm = vm;
    this.daemon = daemon;
    this.ssh = sshd.clientForAnyName();
    host = new LibvirtBed(daemon);
    cli = new Cli(host.folder.resolve("home"), Map.of("VARVE_SSH", ssh));
    destination = addDestination(s3);
    defineVm();
  }

  private String addDestination(S3Server s3) throws IOException {
    Path password = Files.writeString(host.folder.resolve("password"), Restic.PASSWORD);
    Path key = Files.writeString(host.folder.resolve("key"), S3Server.CREDENTIALS);
    String add = "repo add store %s --yes --password-file " + password;
    switch (scenario.destination()) {
      case POOL -> prepare("pool create usb " + host.folder.resolve("usb"));
      case DIRECTORY -> prepare(add.formatted(host.folder.resolve("store")));
      case BUCKET -> prepare(add.formatted(s3.bucket(vm, false)) + " --credentials " + key);
      case BACKUP_HOST, NONE -> {}
    }
    return switch (scenario.destination()) {
      case POOL -> "usb";
      case BACKUP_HOST -> "nas:vault";
      case DIRECTORY, BUCKET -> "repo::store";
      case NONE -> null;
    };
  }

  private void defineVm() throws IOException {
    Path files = Files.createDirectory(host.folder.resolve("files"));
    Files.writeString(files.resolve("greeting"), GREETING);
    String raw = host.folder.resolve("disk.raw").toString();
    ToolRun.of(List.of("mke2fs", "-q", "-t", "ext2", "-d", files.toString(), raw, "4M")).ok();
    ToolRun.of(List.of("truncate", "-s", "8M", raw)).ok();
    Path image = host.folder.resolve(vm + ".qcow2");
    QemuTools.require().img("convert", "-O", "qcow2", raw, image.toString()).ok();
    SetUp setUp = scenario.setUp();
    boolean plain = setUp == SetUp.ADOPTED || setUp == SetUp.IN_PLACE || setUp == SetUp.DIRECT;
    if (setUp == SetUp.EXTERNAL) {
      prepare(
          "pool create san %s --kind external"
              .formatted(Files.createDirectory(host.folder.resolve("san"))));
    }
    if (!plain) {
      prepare("disk import %s %s".formatted(disk(), image));
      image = host.file(disk());
    }
    LibvirtDaemon.give(image);
    VirtInstall.BIOS.define(
        daemon, vm, 32, "<devices>" + LibvirtBed.diskXml(image, "vda") + "</devices>");
    if (!plain) {
      host.add(vm);
    }
    if (setUp == SetUp.TWO_HOSTS) {
      prepare("pool add-host p h1");
      prepare("pool add-host p h2");
    }
    if (setUp == SetUp.SERVED) {
      server = host.serve("--group", host.group());
      prepare("vm serve " + vm);
    }
  }

  String disk() {
    return (scenario.setUp() == SetUp.EXTERNAL ? "san/" : "p/") + vm;
  }

  String domainAddress() {
    return daemon.uri() + "#" + vm;
  }

  String uri() {
    return daemon.uri();
  }

  /// Runs a command in this process, which is faster than the launcher.
  Cli.Result run(String command) {
    return cli.run(command.split(" "));
  }

  String prepare(String command) {
    return cli.ok(command.split(" ")).out();
  }

  /// Runs a line of bash as the user would type it.
  PackagedProgram.Ran type(String line) throws IOException, InterruptedException {
    return new PackagedProgram(host.folder)
        .bash("export VARVE_SSH='%s' LIBVIRT_DEFAULT_URI='%s'\n%s".formatted(ssh, uri(), line));
  }

  State state(String domain) throws IOException {
    String info = host.virsh("dominfo", domain);
    return !info.contains("shut off")
        ? State.RUNNING
        : info.matches("(?s).*Managed save: +yes.*") ? State.SAVED : State.OFF;
  }

  void enter(String domain, State wanted) throws IOException {
    State now = state(domain);
    if (now != wanted) {
      if (now != State.RUNNING) {
        host.virsh("start", domain, "--paused");
      }
      switch (wanted) {
        case OFF -> host.virsh("destroy", domain);
        case SAVED -> host.virsh("managedsave", domain);
        case RUNNING -> host.virsh("resume", domain);
      }
    }
  }

  /// Does what a system daemon does at a start, and the test's daemon may not.
  void giveLayers() throws IOException {
    try (Stream<Path> files = Files.walk(host.folder)) {
      for (Path file : files.filter(each -> each.toString().endsWith(".qcow2")).toList()) {
        LibvirtDaemon.give(file);
      }
    }
  }

  void writeMarker(int marker) throws IOException {
    guestIo(vm, "write -P %d 7M 64k".formatted(marker));
    guestIo(vm, "flush");
  }

  /// Starts a domain, and reads as its guest would.
  boolean hasMarker(String domain, int marker) throws IOException {
    Path log = daemon.images().resolveSibling("libvirt/qemu/log/" + domain + ".log");
    enter(domain, State.RUNNING);
    int before = Files.readString(log).length();
    guestIo(domain, "read -P %d 7M 64k".formatted(marker));
    String printed = Files.readString(log).substring(before);
    assertThat(printed).contains("read 65536/");
    return !printed.contains("failed");
  }

  private void guestIo(String domain, String command) throws IOException {
    enter(domain, State.RUNNING);
    String request = "qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \"%s\"";
    assertThat(host.virsh("qemu-monitor-command", domain, "--hmp", request.formatted(command)))
        .isBlank();
  }

  /// Sends the VM's snapshots to its destination, while it is off if that is needed.
  void send() throws IOException {
    if (scenario.setUp() == SetUp.DIRECT) {
      return;
    }
    if (scenario.setUp() == SetUp.EXTERNAL || scenario.setUp() == SetUp.TWO_HOSTS) {
      enter(vm, State.OFF);
    }
    boolean repository =
        scenario.destination() == Destination.DIRECTORY
            || scenario.destination() == Destination.BUCKET;
    prepare(
        repository
            ? "backup create vm:%s store --no-snapshot".formatted(vm)
            : "vm replicate %s %s --no-snapshot".formatted(vm, destination));
  }

  /// What a refused command must leave as it is.
  String fingerprint() throws IOException {
    StringBuilder text = new StringBuilder(host.virsh("list", "--all", "--with-managed-save"));
    text.append(host.stored(vm)).append(state(vm));
    for (String listing : List.of("disk list -H", "schedule list -H", "vm list -H")) {
      run(listing).out().lines().forEach(line -> text.append(line.split("\t", 2)[0]).append('\n'));
    }
    run("snapshot list -H " + disk())
        .out()
        .lines()
        .forEach(line -> text.append(line.split("\t")[1]));
    return text.toString();
  }

  @Override
  public void close() throws IOException {
    try {
      host.close();
    } finally {
      if (server != null) {
        server.close();
      }
    }
  }
}
