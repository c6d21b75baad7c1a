// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.demo;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.cli.ExitCode;
import io.varve.cli.Terminal;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskSession;
import io.varve.engine.Varve;
import io.varve.ops.io.Folders;
import io.varve.ops.io.Tool;
import java.io.ByteArrayOutputStream;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.SplittableRandom;
import org.jspecify.annotations.Nullable;

/// Builds a small site with a history of six weeks, for `varve demo --console`.
///
/// Everything is made by Varve's own commands, with a clock that starts in the past.
final class ConsoleDemo implements Closeable {
  private static final int MIB = 1 << 20;
  private static final int FILE_SYSTEM_MIB = 64;
  private static final int DISK_MIB = 256;
  private static final int WRITE_BYTES = 256 << 10;

  private final DemoHost host;
  private final Terminal terminal;
  private final Path folder;
  private final Optional<Tool> qemu;
  private final Instant start;
  private final SplittableRandom random = new SplittableRandom(1);
  private Instant now;
  private @Nullable DemoVm guest;

  ConsoleDemo(DemoHost host, Terminal terminal, Path folder, Optional<Tool> qemu) {
    this.host = host;
    this.terminal = terminal;
    this.folder = folder;
    this.qemu = qemu;
    this.start = terminal.clock().instant();
    this.now = start;
  }

  Path home() {
    return folder.resolve("home");
  }

  void build(Ext4 ext4) throws IOException {
    step("Creating pools and a template");
    daysAgo(42);
    varve("pool create main", folder.resolve("main"));
    varve("pool create backup", folder.resolve("backup"));
    varve("pool create san --kind external", Files.createDirectory(folder.resolve("san")));
    varve("pool set main --undelete-for 24h");
    template(ext4);
    for (String disk : List.of("shop", "db", "build")) {
      varve("clone fast debian@12.9", disk);
    }
    varve("clone fast debian@12.9 runner --count 6");
    varve("disk create main/db-data 256M");
    varve("disk create san/archive 256M");
    write("san/archive", 8);
    varve("snapshot create san/archive@q3 --expires 90d");

    if (qemu.isPresent()) {
      step("Registering VMs");
      register("db", "db", "db-data").close();
      register("build", "build").close();
      register("shop", "shop").close();
    } else {
      step("qemu-system-x86_64 is not installed, so there are disks but no VMs");
    }
    step("Writing six weeks of history");
    history();

    now = start;
    if (qemu.isPresent()) {
      step("Starting the guest of the VM shop");
      guest = boot("shop", "shop");
      guest.awaitMore(1);
      snapshot("shop", "midday", "Taken while the guest wrote");
    }
  }

  private void template(Ext4 ext4) throws IOException {
    Path files = folder.resolve("files");
    Path image = folder.resolve("debian.raw");
    SampleFiles.make(files);
    ext4.make(image, files, FILE_SYSTEM_MIB);
    Folders.delete(files);
    // ext4 leaves its first 1024 bytes to a boot loader.
    try (FileChannel file = FileChannel.open(image, StandardOpenOption.WRITE)) {
      file.write(ByteBuffer.wrap(TinyGuest.bootSector()), 0);
    }
    varve("disk import main/debian --format raw", image);
    Files.delete(image);
    varve("disk resize debian", DISK_MIB + "M");
    varve("snapshot create debian@12.9 -m", "Base image for new VMs");
  }

  private void history() throws IOException {
    String kind = qemu.isPresent() ? "vm" : "disk";
    daysAgo(40);
    write("build", 24);
    snapshot("build", "toolchain", "Before the compiler upgrade");
    write("build", 6);
    write("shop", 10);
    snapshot("shop", "launch", "State at the launch");
    varve("snapshot hold shop@launch --by audit --reason", "Keep until the annual audit");

    daysAgo(12);
    write("shop", 6);
    snapshot("shop", "before-upgrade", "PHP 8.2");
    daysAgo(11.9);
    write("shop", 5);
    snapshot("shop", "php-8.4", "Checkout broke");
    varve("clone fast shop@php-8.4 shop-staging");
    varve(
        qemu.isPresent() ? "vm revert shop@before-upgrade" : "snapshot revert shop@before-upgrade");

    varve("schedule set " + kind + ":shop --keep 7d");
    varve("schedule set " + kind + ":db --keep 7d,4w");
    for (int day = 4; day >= 0; day--) {
      daysAgo(day + 0.02);
      write("main/shop", 3);
      write("main/db", 1);
      write("main/db-data", 4);
      varve("upkeep");
      if (day == 2) {
        varve("replica send db-data backup");
      }
    }
    write("shop", 4);
    snapshot("shop", "test-import", "Price list from the supplier");
    write("shop", 2);
    snapshot("shop", "new-theme", "Before the new storefront");
    varve("snapshot delete shop@test-import");
    varve("replica send " + kind + ":shop backup --follow");
  }

  private void daysAgo(double days) {
    now = start.minusSeconds(Math.round(days * Duration.ofDays(1).toSeconds()));
  }

  /// A VM's snapshot, or that of its disk of the same name if there are no VMs.
  private void snapshot(String vm, String name, String description) throws IOException {
    varve(
        "%s %s@%s -m".formatted(qemu.isPresent() ? "vm snapshot" : "snapshot create", vm, name),
        description);
  }

  /// Writes runs of random data behind the file system, mostly to a few busy regions.
  private void write(String disk, int mebibytes) throws IOException {
    byte[] data = new byte[WRITE_BYTES];
    try (Varve varve = host.open(home());
        DiskSession session = varve.data().open(DiskAddress.parseDisk(disk), true)) {
      for (int i = 0; i < mebibytes * MIB / WRITE_BYTES; i++) {
        int region = FILE_SYSTEM_MIB + 8 + 45 * random.nextInt(1 + random.nextInt(4));
        long offset =
            (long) region * MIB
                + (long) WRITE_BYTES * random.nextInt(1 + random.nextInt(1 + random.nextInt(160)));
        random.nextBytes(data);
        session.write(offset, ByteBuffer.wrap(data));
      }
      session.flush();
    }
  }

  private DemoVm boot(String vm, String... disks) throws IOException {
    List<Path> files = new ArrayList<>();
    for (String disk : disks) {
      files.add(Path.of(varve("disk path main/" + disk).strip()));
    }
    return DemoVm.start(qemu.orElseThrow(), Files.createDirectories(folder.resolve(vm)), files);
  }

  private DemoVm register(String vm, String... disks) throws IOException {
    guest = boot(vm, disks);
    guest.awaitMore(1);
    varve("vm add " + vm + " --qmp", DemoVm.monitor(folder.resolve(vm)));
    return guest;
  }

  /// Runs a command at the demo's time, and returns its output.
  ///
  /// @param words separated by spaces
  /// @param last further arguments, which may contain spaces
  private String varve(String words, Object... last) throws IOException {
    List<String> arguments = new ArrayList<>(List.of(words.split(" ")));
    Arrays.stream(last).map(String::valueOf).forEach(arguments::add);
    arguments.addAll(List.of("--yes", "--home", home().toString()));
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    ByteArrayOutputStream err = new ByteArrayOutputStream();
    now = now.plusSeconds(1);
    Terminal captured =
        new Terminal(
            InputStream.nullInputStream(),
            out,
            err,
            Terminal.Tty.NONE,
            terminal.environment(),
            InstantSource.fixed(now));
    if (host.run(captured, arguments.toArray(String[]::new)) != ExitCode.OK) {
      throw new IOException(
          "the demo's command 'varve %s' failed: %s%s"
              .formatted(words, out.toString(UTF_8), err.toString(UTF_8))
              .strip());
    }
    return out.toString(UTF_8);
  }

  private void step(String text) {
    terminal.err().println(text + " ...");
    terminal.err().flush();
  }

  @Override
  public void close() throws IOException {
    if (guest != null) {
      guest.close();
    }
  }
}
