// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import io.varve.img.Console;
import io.varve.img.QemuImg;
import io.varve.tests.cli.Cli;
import io.varve.tests.vm.TestVm;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.stream.Stream;

/// Runs every command that answers in JSON, on two small pools, and notes the fields of the
/// answers, the exit codes, and the codes of errors.
///
/// A new command gets a line here. Where one can answer in two ways, both are run. A line that is
/// there stays as it is: the listing of the last release has it, with its exit code.
final class CommandTour {
  private final Path folder;
  private final Cli varve;
  private final Recorder recorder;

  /// @param folder an empty one, for pools, images and the catalog
  CommandTour(Path folder) {
    this.folder = folder;
    this.varve = new Cli(folder.resolve("home"));
    this.recorder = new Recorder(varve, folder);
  }

  Stream<String> facts() throws IOException {
    pools();
    disks();
    snapshots();
    vms();
    jobs();
    schedules();
    deletes();
    images();
    disorder();
    refusals();
    return recorder.facts();
  }

  private void pools() throws IOException {
    Files.createDirectories(folder.resolve("san"));
    run("pool create main " + folder.resolve("main"));
    run("pool create san " + folder.resolve("san") + " --kind external");
    run("pool create spare " + folder.resolve("spare"));
    run("pool add-host main one");
    run("pool add-witness main two");
    run("pool remove-witness main two");
    run("pool remove-host main one");
    run("pool set-profile main strict");
    run("pool set main --compact-depth 2 --compact-dead 30%");
    run("pool list");
    run("pool show main");
    run("pool forget spare --yes");
  }

  private void disks() {
    run("disk create main/d 1M");
    run("disk create san/e 1M");
    run("disk write d 0 --pattern 1 --length 64K --io");
    run("disk write e 0 --pattern 1 --length 64K");
    run("disk zero d 64K 64K");
    run("disk discard d 128K 64K");
    run("disk resize d 2M");
    run("disk rename d shop");
    run("disk rename shop d");
    run("disk list");
    run("disk show d");
    run("disk path d");
    run("where d 0");
    run("check d");
    run("io d");
    run("io d --probe --writes 1");
    run("version");
    run("completion");
  }

  private void snapshots() throws IOException {
    run("snapshot create d@one");
    run("disk write d 0 --pattern 2 --length 64K");
    run("snapshot create d@two");
    run("snapshot create e@one");
    run("snapshot list");
    run("snapshot show d@one");
    run("snapshot hold d@one --by ann --reason audit");
    run("snapshot show d@one");
    run("snapshot release d@one");
    run("snapshot rename d@two second");
    run("snapshot rename d@second two");
    run("snapshot set d@two --expires 1h --description two");
    run("snapshot find");
    run("snapshot diff d@one d@two");
    Path stream = folder.resolve("stream");
    Files.write(stream, varve.ok("snapshot", "diff", "--stream", "--full", "d@one").bytes());
    run("disk apply main/copy " + stream);
    run("snapshot revert d@one --yes");
  }

  private void vms() throws IOException {
    run("disk create main/root 1M");
    run("disk create main/logs 1M");
    TestVm vm = new TestVm("toured", file("root"), file("logs"));
    run("vm add shop " + vm.address());
    run("vm add gone --qmp " + folder.resolve("nobody"));
    run("vm snapshot shop@one");
    run("vm snapshot shop@two --quiesce");
    run("vm list");
    run("vm show shop");
    run("vm show gone");
    run("vm revert shop@one");
    run("vm revert shop@one --restart --yes");
    run("vm clone shop@two test");
    run("disk delete test-root --yes");
    run("disk delete test-logs --yes");
    run("vm delete shop@two --dry-run");
    run("vm delete shop@two --yes");
    run("vm remove gone");
    run("vm remove gone");
    vm.end();
    run("disk delete logs --with-snapshots --yes");
    // The doctor would report that it has lost a disk.
    varve.ok("vm", "remove", "shop");
  }

  private Path file(String disk) {
    return Path.of(varve.ok("disk", "path", disk).out().stripTrailing());
  }

  private void jobs() {
    run("clone fast d@one thin");
    run("clone flatten thin --dry-run");
    run("clone flatten thin --background");
    run("job list");
    String job = varve.ok("job", "list", "--json").json().get("jobs").get(0).get("id").asString();
    run("job show " + job);
    run("job set " + job + " --rate 1G --window 00:00-23:59");
    run("job pause " + job);
    run("job resume " + job);
    run("job run " + job);
    run("job wait");
    run("job list --all");
    run("clone full d thick");
    run("clone full d@one slow --instant");
    run("job cancel " + varve.ok("job", "list", "--json").json().at("/jobs/0/id").asString());
    run("clone fast d@one heir");
    run("clone promote heir");
    run("clone promote d");
  }

  private void schedules() {
    run("schedule set d --keep 2h");
    run("schedule list");
    run("upkeep --dry-run");
    run("upkeep");
    run("schedule remove d");
    run("schedule remove d");
    run("pool create away " + folder.resolve("away"));
    run("replica send d away/sent");
    run("replica list");
    run("replica forget d away/sent");
    run("disk delete away/sent --with-snapshots --yes");
    run("pool forget away --yes");
  }

  private void deletes() {
    run("disk write heir 0 --pattern 3 --length 64K");
    run("snapshot create d@three");
    run("disk write d 0 --pattern 4 --length 128K");
    run("snapshot create d@four");
    run("snapshot delete d@three --dry-run");
    run("snapshot delete d@four --yes --grace 1h");
    run("snapshot list --deleted");
    run("snapshot undelete d@four");
    run("snapshot delete d@three e@one --dry-run");
    run("snapshot delete e@one --dry-run");
    run("snapshot delete e@one --yes");
    run("snapshot create e@two");
    run("snapshot delete d@three e@two --yes --background");
    run("disk delete thick --dry-run");
    run("disk delete thick --yes --grace 1h");
    run("disk list --deleted");
    run("disk undelete thick");
    run("disk delete thick --yes");
    run("pool compact main --dry-run");
    run("pool compact main");
    run("pool collect main");
  }

  private void images() throws IOException {
    run("disk export d " + folder.resolve("d.qcow2"));
    run("disk import main/again " + folder.resolve("d.qcow2"));
    Path image = file("e");
    run("disk unregister e --yes");
    run("disk register san/e " + image);
    Console console =
        new Console(
            "qemu-img",
            folder,
            InputStream.nullInputStream(),
            OutputStream.nullOutputStream(),
            OutputStream.nullOutputStream());
    QemuImg.run(console, "create", "-f", "qcow2", "-b", "d.qcow2", "-F", "qcow2", "top.qcow2");
    run("disk adopt main/web " + folder.resolve("top.qcow2") + " --dry-run");
    run("disk adopt main/web " + folder.resolve("top.qcow2"));
  }

  private void disorder() throws IOException {
    Path image = file("again");
    countOneTooMany(image);
    run("pool set main --compact-depth off --compact-dead off");
    run("check again");
    run("doctor main --deep");
    run("doctor main --fix --deep");
    Files.writeString(image.resolveSibling("notes"), "mine");
    run("doctor main");
    run("pool rescan main --yes");
  }

  /// Makes a leak: the cluster of the header has one reference, and gets a count of two.
  private static void countOneTooMany(Path image) throws IOException {
    try (FileChannel file =
        FileChannel.open(image, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
      long table = number(file, 48);
      long counts = number(file, table);
      file.write(ByteBuffer.wrap(new byte[] {0, 2}), counts);
    }
  }

  private static long number(FileChannel file, long offset) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate(Long.BYTES);
    file.read(bytes, offset);
    return bytes.getLong(0);
  }

  private void refusals() {
    run("disk show nobody");
    run("disk show d@one");
    run("snapshot show d@nothing");
    run("snapshot create d@one");
    run("snapshot create d@x --kind compute");
    run("disk delete d");
    run("disk create main/d 1M");
    run("disk create main/x much");
    run("disk import main/x " + folder.resolve("missing.raw"));
    run("pool show nowhere");
    run("pool create main " + folder.resolve("elsewhere"));
    run("job show 12345678");
    run("attach d");
    run("detach d");
    run("snapshot files d@one");
    run("no-such-command");
  }

  private void run(String line) {
    recorder.run(line);
  }
}
