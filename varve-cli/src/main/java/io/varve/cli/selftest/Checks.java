// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.selftest;

import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.CreatedBackups;
import io.varve.api.pool.HeldFiles;
import io.varve.api.pool.PoolOperations;
import io.varve.cli.Terminal;
import io.varve.cli.demo.Store;
import io.varve.cli.selftest.GuestDisk.State;
import io.varve.ops.ByteSize;
import io.varve.ops.json.ApiJson;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import tools.jackson.databind.JsonNode;

/// The checks, each of which builds on the earlier ones. They run commands as a user would, and
/// judge them by the disk's contents, QEMU's write counters and the file system's block counts.
///
/// One thread runs a check, and stops it when interrupted. Only [#activity] is thread-safe.
final class Checks {
  /// @param body returns what it has observed, as fixed text and numbers
  record Check(String name, Callable<String> body) {}

  private record Snapshot(String address, int last) {}

  private static final String DOMAIN =
      """
      <domain type='%s'>
        <name>%s</name>
        <memory unit='MiB'>64</memory>
        <iothreads>1</iothreads>
        <os><type arch='x86_64' machine='q35'>hvm</type></os>
        <features><acpi/></features>
        <devices>
          <disk type='file' device='disk'>
            <driver name='qemu' type='qcow2' iothread='1'/>
            <source file='%s'/>
            <target dev='vda' bus='virtio'/>
          </disk>
          <controller type='usb' model='none'/>
          <memballoon model='none'/>
        </devices>
      </domain>
      """;

  private static final String POOL = "self-test";
  private static final String REPOSITORY = "self-test-backups";
  private static final Pattern WRITTEN = Pattern.compile("wr_bytes (\\d+)");
  private static final Duration POLL = Duration.ofMillis(200);

  /// ZFS updates block counts with each transaction group, by default every 5 seconds.
  private static final Duration ACCOUNTING_DELAY = Duration.ofSeconds(12);

  /// Enough blocks to show that a guest is running.
  private static final int FEW = 8;

  private final SelfTest.Commands commands;
  private final Virsh virsh;
  private final Workspace workspace;
  private final Accelerator accelerator;
  private final Consumer<String> warnings;
  private final String vm;

  private volatile String activity = "";
  private int snapshots;

  /// The last block on the VM's disk when its QEMU started.
  private int startedAt = GuestDisk.INITIAL;

  /// The snapshot that the VM is reverted to, and cloned from.
  private Snapshot reference = new Snapshot("", 0);

  private Snapshot backedUp = reference;

  Checks(
      SelfTest.Commands commands,
      Virsh virsh,
      Workspace workspace,
      Accelerator accelerator,
      Consumer<String> warnings) {
    this.commands = commands;
    this.virsh = virsh;
    this.workspace = workspace;
    this.accelerator = accelerator;
    this.warnings = warnings;
    this.vm = workspace.name();
  }

  List<Check> all() {
    return List.of(
        new Check("start", this::start),
        new Check("adopt", this::adopt),
        new Check("snapshot", this::snapshot),
        new Check("delete", this::delete),
        new Check("merge", this::merge),
        new Check("revert", this::revert),
        new Check("clone", this::cloneVm),
        new Check("boot-test", this::bootTest),
        new Check("backup", this::backUp),
        new Check("restore", this::restore),
        new Check("direct", this::backUpDirectly));
  }

  /// What the current check is waiting for.
  String activity() {
    return activity;
  }

  private String start() throws IOException {
    varve("pool", "create", POOL, pool().toString());
    // In a pool without upkeep, the delete would warn that nothing runs its postponed merge.
    varve("upkeep", POOL);
    startGuest(vm);
    return "the guest booted and writes numbered blocks";
  }

  /// Defines and starts a domain on a new image outside the pool.
  private void startGuest(String domain) throws IOException {
    Path raw = Files.write(workspace.resolve("guest.raw"), GuestDisk.create());
    Path image = workspace.resolve(domain + ".qcow2");
    varve("disk", "import", POOL + "/source", raw.toString());
    varve("disk", "export", POOL + "/source", image.toString(), "--format", "qcow2");
    varve("disk", "delete", POOL + "/source", "--with-snapshots");
    String file =
        image.toString().replace("&", "&amp;").replace("<", "&lt;").replace("'", "&apos;");
    Path definition = workspace.resolve("guest.xml");
    Files.writeString(definition, DOMAIN.formatted(accelerator.domainType(), domain, file));
    virsh("define", definition.toString());
    virsh("start", domain);
    awaitBlocks(domain, FEW);
  }

  private String adopt() throws IOException {
    int before = acknowledged();
    varve("vm", "adopt", virsh.uri() + "#" + vm, "--pool", POOL);
    int last = verifySince(vm + "@adopted", before).last();
    awaitBlocks(vm, FEW);
    return "moved the running guest into a pool at block " + last;
  }

  private String snapshot() throws IOException {
    // The guest overwrites every block, so that the delete has something to free.
    awaitBlocks(vm, GuestDisk.SLOTS + 1);
    reference = takeSnapshot();
    awaitBlocks(vm, FEW);
    requireUnchanged(reference);
    return "it has every write up to block " + reference.last();
  }

  private String delete() throws IOException {
    // Both snapshots have a full ring.
    long before = awaitFrozenBytes(2L * GuestDisk.RING_BYTES * 15 / 16, Long.MAX_VALUE);
    varve("vm", "delete", vm + "@adopted");
    long expected = GuestDisk.RING_BYTES * 3L / 4;
    long freed = before - awaitFrozenBytes(0, before - expected);
    if (freed < expected) {
      throw new CheckFailure(
          "freed %s instead of %s"
              .formatted(ByteSize.human(freed), ByteSize.human(GuestDisk.RING_BYTES)));
    }
    requireUnchanged(reference);
    return "freed %s; the other snapshot is intact".formatted(ByteSize.human(freed));
  }

  private String merge() throws IOException {
    varve("pool", "collect", POOL);
    int frozen = frozenLayers().size();
    if (frozen != snapshots) {
      throw new CheckFailure("frozen layers: %d instead of %d".formatted(frozen, snapshots));
    }
    HeldFiles held = ApiJson.result(PoolOperations.SHOW, varve("pool", "show", POOL)).heldOpen();
    if (held != null && held.bytes() > 0) {
      throw new CheckFailure("deleted files still hold " + ByteSize.human(held.bytes()));
    }
    requireUnchanged(reference);
    awaitBlocks(vm, FEW);
    return "no write was lost up to block " + takeSnapshot().last();
  }

  private String revert() throws IOException {
    varve("vm", "revert", reference.address(), "--restart", "--discard");
    startedAt = requireBootedFrom(vm, reference).last();
    return "the guest restarted from block " + reference.last();
  }

  private String cloneVm() throws IOException {
    State original = read(vm);
    String clone = vm + "-clone";
    varve("vm", "clone", reference.address(), clone, "--start");
    requireBootedFrom(clone, reference);
    if (!read(vm).equals(original)) {
      throw new CheckFailure("the clone has changed its original");
    }
    requireUnchanged(reference);
    return "it booted from block %d; the original is intact".formatted(reference.last());
  }

  private String bootTest() throws IOException {
    varve("vm", "verify", reference.address(), "--pattern", GuestDisk.INTACT);
    return "the snapshot booted and found its blocks intact";
  }

  private String backUp() throws IOException {
    Path password = workspace.resolve("password");
    Files.deleteIfExists(password);
    Files.createFile(
        password,
        PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
    Files.writeString(password, UUID.randomUUID().toString());
    String location = workspace.resolve("repository").toString();
    varve("repo", "add", REPOSITORY, location, "--password-file", password.toString());
    varve("vm", "start", vm);
    awaitBlocks(vm, FEW);
    int before = acknowledged();
    CreatedBackups created =
        ApiJson.result(BackupOperations.CREATE, varve("backup", "create", "vm:" + vm, REPOSITORY));
    virsh("destroy", vm);
    backedUp = verifySince(vm + "@" + created.backups().getFirst().backup().snapshot(), before);
    varve("backup", "check", REPOSITORY, vm, "--read-data");
    return "saved the running guest at block " + backedUp.last();
  }

  private String restore() throws IOException {
    String restored = vm + "-restored";
    String source = "repo::" + REPOSITORY + "/" + vm;
    varve(
        "vm",
        "restore",
        source,
        "--pool",
        POOL,
        "--as",
        restored,
        "--libvirt",
        virsh.uri(),
        "--start");
    requireBootedFrom(restored, backedUp);
    return "the restored guest booted from block " + backedUp.last();
  }

  /// Only here does QEMU itself serve the data, to a backup job of libvirt.
  private String backUpDirectly() throws IOException {
    String direct = vm + "-direct";
    String copy = direct + "-copy";
    String repository = "repo::" + REPOSITORY;
    startGuest(direct);
    int before = GuestDisk.INITIAL + blocksWritten(direct);
    varve(
        "vm",
        "protect",
        virsh.uri() + "#" + direct,
        "--direct",
        "--pool",
        POOL,
        "--keep",
        "1d",
        "--to",
        repository);
    awaitBlocks(direct, FEW);
    virsh("destroy", direct);
    varve("vm", "restore", repository + "/" + direct, "--pool", POOL, "--as", copy, "--disks-only");
    return "read block %d in place; the guest kept writing"
        .formatted(verifySince(POOL + "/" + copy, before).last());
  }

  private Snapshot takeSnapshot() throws IOException {
    String address = vm + "@s" + (snapshots + 1);
    int before = acknowledged();
    varve("vm", "snapshot", address);
    snapshots++;
    return verifySince(address, before);
  }

  /// Checks that a new snapshot has all writes that QEMU had acknowledged before it was taken.
  private Snapshot verifySince(String address, int before) throws IOException {
    int last = read(address).last();
    if (last < before) {
      throw new CheckFailure("it ends at block %d, but %d were written".formatted(last, before));
    }
    return new Snapshot(address, last);
  }

  private void requireUnchanged(Snapshot snapshot) throws IOException {
    int last = read(snapshot.address()).last();
    if (last != snapshot.last()) {
      throw new CheckFailure(
          "a snapshot changed from block %d to %d".formatted(snapshot.last(), last));
    }
  }

  /// Lets a guest write, powers it off, and checks what it found when it booted.
  private State requireBootedFrom(String domain, Snapshot snapshot) throws IOException {
    awaitBlocks(domain, FEW);
    virsh("destroy", domain);
    State state = read(domain);
    if (state.bootedAt() != snapshot.last()) {
      throw new CheckFailure(
          "it booted from block %d instead of %d".formatted(state.bootedAt(), snapshot.last()));
    }
    return state;
  }

  /// Verifies a disk or snapshot.
  private State read(String address) throws IOException {
    Path raw = workspace.resolve("export.raw");
    Files.deleteIfExists(raw);
    varve("disk", "export", address, raw.toString(), "--format", "raw");
    return GuestDisk.verify(Files.readAllBytes(raw));
  }

  /// The number of the last block that QEMU has completed for the VM.
  private int acknowledged() throws IOException {
    return startedAt + blocksWritten(vm);
  }

  private int blocksWritten(String domain) throws IOException {
    String statistics = virsh.must("domblkstat", domain, "vda");
    Matcher written = WRITTEN.matcher(statistics);
    if (!written.find()) {
      throw new CheckFailure("libvirt has no write counter for the disk", statistics);
    }
    return Math.toIntExact(Long.parseLong(written.group(1)) / GuestDisk.BYTES_PER_BLOCK);
  }

  private void awaitBlocks(String domain, int count) throws IOException {
    activity = "the guest to write";
    int target = blocksWritten(domain) + count;
    do {
      pause();
    } while (blocksWritten(domain) < target);
  }

  private Path pool() {
    return workspace.resolve("pool");
  }

  /// All layers except the one that the guest writes to.
  private List<Path> frozenLayers() throws IOException {
    String active = virsh.must("domblklist", vm);
    return Store.images(pool()).stream()
        .filter(file -> !active.contains(String.valueOf(file.getFileName())))
        .toList();
  }

  /// Returns their allocated bytes once those are in a range, or after [#ACCOUNTING_DELAY].
  private long awaitFrozenBytes(long least, long most) throws IOException {
    List<Path> layers = frozenLayers();
    activity = "the file system's block counts";
    long deadline = System.nanoTime() + ACCOUNTING_DELAY.toNanos();
    while (true) {
      long bytes = Store.allocatedBy(layers);
      if ((bytes >= least && bytes <= most) || System.nanoTime() - deadline > 0) {
        return bytes;
      }
      pause();
    }
  }

  private static void pause() throws InterruptedIOException {
    try {
      Thread.sleep(POLL);
    } catch (InterruptedException _) {
      throw new InterruptedIOException();
    }
  }

  private void begin(String command) throws InterruptedIOException {
    if (Thread.currentThread().isInterrupted()) {
      throw new InterruptedIOException();
    }
    activity = command;
  }

  private void virsh(String... arguments) throws IOException {
    begin("virsh " + arguments[0]);
    virsh.must(arguments);
  }

  /// Runs a command in the test's home, without any of the user's variables.
  private JsonNode varve(String group, String verb, String... arguments) throws IOException {
    String command = "varve " + group + " " + verb;
    begin(command);
    List<String> line = new ArrayList<>(List.of(group, verb));
    line.addAll(List.of(arguments));
    line.addAll(List.of("--json", "--yes"));
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    ByteArrayOutputStream err = new ByteArrayOutputStream();
    Map<String, String> environment = Map.of("VARVE_HOME", workspace.resolve("home").toString());
    int code =
        commands.run(
            new Terminal(InputStream.nullInputStream(), out, err, Terminal.Tty.NONE, environment),
            line.toArray(String[]::new));
    String answer = out.toString(StandardCharsets.UTF_8);
    if (code != 0) {
      throw new CheckFailure(
          "%s exited with status %d".formatted(command, code),
          answer + err.toString(StandardCharsets.UTF_8));
    }
    JsonNode result = ApiJson.mapper().readTree(answer);
    result.path(ApiJson.WARNINGS).forEach(warning -> warnings.accept(warning.asString()));
    return result;
  }
}
