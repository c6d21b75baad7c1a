// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.model.VmAdoptSpec;
import io.varve.testkit.GuestConsole;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.json.JsonMapper;

/// `vm adopt`, `vm move` and `vm release` with a real libvirt daemon.
@Tag("interop")
@Tag("libvirt")
class VmAdoptIT {
  private static LibvirtDaemon daemon;

  private final QemuTools qemu = QemuTools.require();
  private LibvirtBed bed;
  private Cli cli;

  @TempDir Path scratch;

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

  @BeforeEach
  void prepare() throws IOException {
    bed = new LibvirtBed(daemon);
    cli = bed.cli;
  }

  @AfterEach
  void stopDomains() throws IOException {
    bed.close();
  }

  private Path image(String name, String... options) throws IOException {
    Path file = bed.folder.resolve(name);
    List<String> words = new ArrayList<>(List.of("create", "-q"));
    words.addAll(options.length == 0 ? List.of("-f", "qcow2") : List.of(options));
    words.addAll(List.of(file.toString(), "32M"));
    qemu.img(words.toArray(String[]::new)).ok();
    LibvirtDaemon.give(file);
    return file;
  }

  private Path overlay(String name, String base) throws IOException {
    return image(name, "-f", "qcow2", "-b", base, "-F", "qcow2");
  }

  private void fill(Path file, int megabyte, int value) throws IOException {
    qemu.io(file, List.of("write -P %d %dM 64k".formatted(value, megabyte)));
  }

  private void edit(String domain, String from, String to) throws IOException {
    String xml = bed.stored(domain);
    assertThat(xml).containsPattern(from);
    bed.store(xml.replaceFirst(from, to));
  }

  private String adopt(String domain, String... options) {
    return cli.ok(adoption(domain, options)).out();
  }

  private String[] adoption(String domain, String... options) {
    return Stream.concat(
            Stream.of("vm", "adopt", daemon.uri() + "#" + domain, "--pool", "p"),
            Stream.of(options))
        .toArray(String[]::new);
  }

  /// The first byte of each of the first four megabytes, as QEMU reads them.
  private List<Integer> content(Path file) throws IOException {
    Path raw = scratch.resolve("content");
    qemu.img("convert", "-O", "raw", file.toString(), raw.toString()).ok();
    byte[] bytes = Files.readAllBytes(raw);
    return IntStream.range(0, 4).mapToObj(i -> (int) bytes[i << 20]).toList();
  }

  private Path snapshot(String address) {
    return Path.of(
        JsonMapper.shared()
            .readTree(cli.ok("snapshot", "show", address, "--json").out())
            .findValue("file")
            .asString());
  }

  private static Object inode(Path file) throws IOException {
    return Files.getAttribute(file, "unix:ino");
  }

  @Test
  void aWritingGuestIsAdoptedMovedAndReleased() throws IOException {
    Path template = image("template.qcow2");
    Path system = overlay("shop.qcow2", "template.qcow2");
    Path data = image("data.raw", "-f", "raw");
    daemon.define("other", overlay("other.qcow2", template.toString()));
    daemon.defineGuest("shop", "", system, data);
    edit("shop", "type='qcow2'(/>\\s*<source file='[^']*raw')", "type='raw'$1");
    GuestConsole guest = daemon.console("shop");
    bed.virsh("start", "shop");
    guest.awaitProgress();
    Object inode = inode(system);
    byte[] shared = Files.readAllBytes(template);

    assertThat(adopt("shop", "--dry-run")).contains("would be adopted", "p/shop-vdb", "it is raw");
    assertThat(cli.ok("vm", "list", "-H").out()).doesNotContain("shop");
    assertThat(adopt("shop")).contains("template, adopted", "VM 'other' also uses it");

    assertThat(system).doesNotExist();
    assertThat(inode(snapshot("shop@adopted"))).isEqualTo(inode);
    assertThat(template).hasBinaryContent(shared);
    assertThat(adopt("shop")).contains("vda is already disk p/shop");
    guest.awaitProgress();
    cli.ok("vm", "snapshot", "shop@one");
    long one = GuestNumbers.requireWhole(scratch, snapshot("shop@one"), snapshot("shop-vdb@one"));
    cli.ok("doctor");

    cli.ok("pool", "create", "q", bed.folder.resolve("q").toString());
    guest.awaitProgress();
    assertThat(cli.ok("vm", "move", "shop", "--pool", "q").out()).contains("block copy");
    assertThat(bed.folder.resolve("pool/layers")).isEmptyDirectory();
    assertThat(bed.stored("shop")).contains(bed.file("q/shop").toString());
    guest.awaitProgress();
    cli.ok("vm", "snapshot", "shop@two");
    assertThat(GuestNumbers.requireWhole(scratch, snapshot("shop@two"), snapshot("shop-vdb@two")))
        .isGreaterThan(one);
    assertThat(cli.ok("vm", "show", "shop").out()).contains("one", "two");
    cli.ok("doctor");

    Path out = Files.createDirectory(bed.folder.resolve("out"));
    guest.awaitProgress();
    cli.ok("vm", "release", "shop", "--to", out.toString());
    guest.awaitProgress();
    bed.virsh("destroy", "shop");
    Path[] files = {out.resolve("shop.qcow2"), out.resolve("shop-vdb.qcow2")};
    assertThat(bed.stored("shop")).contains(files[0].toString(), files[1].toString());
    assertThat(qemu.img("info", files[0].toString()).ok().out()).doesNotContain("backing");
    assertThat(GuestNumbers.requireWhole(scratch, files)).isGreaterThan(one);
  }

  @Test
  void aStoppedVmIsToldWhatItsAdoptionWouldBreak() throws IOException {
    Path file = image("old.qcow2");
    qemu.img("snapshot", "-c", "inside", file.toString()).ok();
    qemu.img("bitmap", "--add", file.toString(), "nightly").ok();
    daemon.define("old", file);
    assertThat(adopt("old", "--dry-run")).contains("vda loses its dirty bitmaps");

    bed.start("old");
    bed.virsh("save", "old", bed.folder.resolve("old.save").toString());
    assertThat(cli.run(adoption("old")).err()).contains("stopped by virsh save");
  }

  private Path preallocated(String name) throws IOException {
    Path file = bed.folder.resolve(name + ".qcow2");
    qemu.img("create", "-f", "qcow2", "-o", "preallocation=metadata", file.toString(), "256M").ok();
    LibvirtDaemon.give(file);
    fill(file, 0, 1);
    fill(file, 1, 2);
    return file;
  }

  private static long allocatedKib(Path path) throws IOException {
    String out = ToolRun.of(List.of("du", "-sk", path.toString())).ok().out();
    return Long.parseLong(out.substring(0, out.indexOf('\t')));
  }

  @Test
  void aLiveCopyLeavesTheHolesOfAPreallocatedImage() throws IOException {
    daemon.define("thin", preallocated("thin"));
    bed.start("thin");

    assertThat(adopt("thin", "--copy", "--dry-run")).contains("is preallocated");
    adopt("thin", "--copy");
    assertThat(allocatedKib(bed.folder.resolve("pool/layers"))).isLessThan(4096);

    // The active layer is larger than the frozen one, hides a part of it, and adds to it.
    bed.virsh("destroy", "thin");
    cli.ok("disk", "resize", "thin", "512M");
    qemu.io(bed.file("thin"), List.of("write -z 0 64k", "write -P 3 2M 4k"));
    bed.start("thin");
    Path out = Files.createDirectory(bed.folder.resolve("out"));
    cli.ok("vm", "release", "thin", "--to", out.toString());
    bed.virsh("destroy", "thin");

    Path released = out.resolve("thin.qcow2");
    assertThat(allocatedKib(released)).isLessThan(4096);
    qemu.img("check", released.toString()).ok();
    qemu.img("compare", released.toString(), bed.file("thin").toString()).ok();
    qemu.io(released, List.of("read -P 0 0 64k", "read -P 2 1M 64k", "read -P 3 2M 4k"));
    bed.start("thin");
  }

  @Test
  void aPreallocatedActiveLayerNeedsASnapshotBeforeALiveCopy() throws IOException {
    cli.ok("disk", "adopt", "p/wide", preallocated("wide").toString());
    daemon.define("wide", bed.file("wide"));
    cli.ok("vm", "add", "wide", "libvirt:" + daemon.uri() + "#wide");
    bed.start("wide");
    cli.ok("pool", "create", "q", bed.folder.resolve("q").toString());
    String out = Files.createDirectory(bed.folder.resolve("out")).toString();

    assertThat(cli.run("vm", "move", "wide", "--pool", "q").err()).contains("fill its holes");
    assertThat(cli.run("vm", "release", "wide", "--to", out).err()).contains("fill its holes");
    cli.ok("vm", "snapshot", "wide@frozen");
    cli.ok("vm", "release", "wide", "--to", out);
    assertThat(allocatedKib(Path.of(out))).isLessThan(4096);
  }

  @Test
  void internalSnapshotsBecomeATreeWhileTheVmRuns() throws IOException {
    Path file = image("mail.qcow2");
    daemon.define("mail", file);
    fill(file, 0, 1);
    bed.virsh("snapshot-create-as", "mail", "fresh install", "as delivered");
    fill(file, 1, 2);
    bed.virsh("snapshot-create-as", "mail", "branch");
    bed.virsh("snapshot-revert", "mail", "fresh install");
    fill(file, 2, 3);
    bed.virsh("snapshot-create-as", "mail", "trunk");
    // The active layer must hide what its parent has here.
    qemu.io(file, List.of("discard 0 64k"));
    fill(file, 3, 4);
    bed.start("mail");

    assertThat(adopt("mail")).contains("it has internal snapshots", "block copy");

    assertThat(bed.virsh("snapshot-list", "mail", "--name")).isBlank();
    assertThat(cli.ok("snapshot", "show", "mail@fresh-install").out()).contains("as delivered");
    assertThat(cli.ok("vm", "show", "mail").out()).contains("fresh-install", "branch", "trunk");
    assertThat(content(snapshot("mail@branch"))).containsExactly(1, 2, 0, 0);
    assertThat(content(snapshot("mail@trunk"))).containsExactly(1, 0, 3, 0);
    assertThat(qemu.img("info", snapshot("mail@trunk").toString()).ok().out())
        .contains(snapshot("mail@fresh-install").getFileName().toString());
    bed.virsh("destroy", "mail");
    assertThat(content(bed.file("mail"))).containsExactly(0, 0, 3, 4);
    bed.start("mail");
    cli.ok("doctor");
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aSnapshotKeepsItsMemory(boolean external) throws IOException {
    String vm = external ? "outer" : "inner";
    daemon.define(vm, image(vm + ".qcow2"));
    bed.start(vm);
    // A register of the clock's RAM, which a boot would not set.
    bed.virsh("suspend", vm);
    monitor(vm, "o /b 0x70 0x7e");
    monitor(vm, "o /b 0x71 0x5a");
    bed.virsh("resume", vm);
    for (String name : List.of("lost", "warm")) {
      if (external) {
        bed.virsh("snapshot-create-as", vm, name, "--memspec", bed.folder + "/" + name);
      } else {
        bed.virsh("snapshot-create-as", vm, name);
      }
    }
    bed.virsh("destroy", vm);
    Files.deleteIfExists(bed.folder.resolve("lost"));

    String report = cli.ok("vm", "adopt", daemon.uri() + "#" + vm, "--pool", "p", "-n").out();
    assertThat(report).doesNotContain("'warm' is adopted without");
    assertThat(report.contains("'lost' is adopted without")).isEqualTo(external);

    // The first is rolled back, and the second has adopted the disk.
    adoptUntil(vm, "switch");
    adoptUntil(vm, "record");
    adopt(vm);

    try (Stream<Path> files = Files.walk(bed.file(vm).getParent().resolveSibling("states"))) {
      assertThat(files.filter(file -> file.endsWith("memory"))).hasSize(external ? 1 : 2);
    }
    cli.ok("vm", "revert", vm + "@warm", "--resume", "--yes");
    bed.virsh("suspend", vm);
    monitor(vm, "o /b 0x70 0x7e");
    assertThat(monitor(vm, "i /b 0x71")).contains("= 0x5a");
    cli.ok("doctor");
  }

  @Test
  void aVmKeepsItsSnapshotsWhenItsOnlyDiskIsReplaced() throws IOException {
    daemon.define("swap", image("old.qcow2"));
    adopt("swap");
    bed.virsh("detach-disk", "swap", "vda", "--config");
    String file = image("new.qcow2").toString();
    bed.virsh("attach-disk", "swap", file, "vdb", "--subdriver", "qcow2", "--config");
    cli.ok("disk", "rename", "p/swap", "old");

    assertThat(adopt("swap")).contains("snapshots: adopted-2");
    Cli.Result shown = cli.ok("vm", "show", "swap");
    assertThat(shown.out() + shown.err())
        .contains("p/old is no longer attached, but part of @adopted\n")
        .doesNotContain("not listed");
  }

  private void adoptUntil(String vm, String lastStep) throws IOException {
    Path home = bed.folder.resolve("home");
    EngineConfig dying =
        EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db")))
            .withSteps((_, step) -> {
              if (step.equals(lastStep)) {
                throw new LinkageError("killed");
              }
            });
    VmAdoptSpec spec =
        new VmAdoptSpec("libvirt:" + daemon.uri() + "#" + vm, null, "p", List.of(), false, false);
    try (Varve varve = Varve.open(dying)) {
      assertThatThrownBy(() -> varve.relocations().adopt(spec)).hasMessage("killed");
    }
  }

  private String monitor(String vm, String command) throws IOException {
    return bed.virsh("qemu-monitor-command", vm, "--hmp", command);
  }

  @Test
  void externalSnapshotsKeepTheirNamesAndNothingIsCopied() throws IOException {
    Path file = image("web.qcow2");
    daemon.define("web", file);
    Path medium = bed.image("install.iso");
    bed.virsh("change-media", "web", "sda", medium.toString(), "--config");
    fill(file, 0, 1);
    bed.virsh("snapshot-create-as", "web", "installed", "--disk-only");
    fill(bed.folder.resolve("web.installed"), 1, 2);
    bed.start("web");
    bed.virsh("snapshot-create-as", "web", "patched", "--disk-only");
    bed.virsh("destroy", "web");
    fill(bed.folder.resolve("web.patched"), 2, 3);

    assertThat(adopt("web"))
        .contains("copy: none", "installed, patched, adopted", "left out: sda (CD-ROM: " + medium);

    assertThat(file).doesNotExist();
    assertThat(bed.virsh("snapshot-list", "web", "--name")).isBlank();
    assertThat(content(snapshot("web@installed"))).containsExactly(1, 0, 0, 0);
    assertThat(content(bed.file("web"))).containsExactly(1, 2, 3, 0);
    cli.ok("vm", "revert", "web@patched", "--yes");
    assertThat(content(bed.file("web"))).containsExactly(1, 2, 0, 0);
    bed.start("web");
    cli.ok("doctor");
  }

  @Test
  void aSecondRunCancelsTheBlockCopyOfAKilledOne() throws IOException {
    Path base = image("base.raw", "-f", "raw");
    Path file = image("db.qcow2", "-f", "qcow2", "-b", "base.raw", "-F", "raw");
    qemu.ioRun(base, List.of("-f", "raw"), List.of("write -P 1 0 64k")).ok();
    fill(file, 1, 2);
    daemon.define("db", file);
    bed.start("db");
    Path home = bed.folder.resolve("home");
    EngineConfig dying =
        EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db")))
            .withSteps((_, step) -> {
              if (step.equals("pivot")) {
                throw new LinkageError("killed");
              }
            });
    VmAdoptSpec spec =
        new VmAdoptSpec("libvirt:" + daemon.uri() + "#db", null, "p", List.of(), true, false);
    try (Varve varve = Varve.open(dying)) {
      assertThatThrownBy(() -> varve.relocations().adopt(spec)).hasMessage("killed");
    }
    assertThat(bed.virsh("dumpxml", "db")).contains("<mirror");
    assertThat(cli.ok("vm", "show", "db").out()).contains("vm-adopt");

    assertThat(adopt("db", "--copy")).contains("block copy", "snapshots: base");

    bed.virsh("destroy", "db");
    assertThat(bed.stored("db")).contains(bed.file("db").toString());
    assertThat(content(bed.file("db"))).containsExactly(1, 2, 0, 0).isEqualTo(content(file));
    assertThat(content(snapshot("db@base"))).containsExactly(1, 0, 0, 0);
    cli.ok("doctor");
  }

  @Test
  void anEncryptedDiskIsRefusedWithACommandThatWorks() throws IOException {
    String secret = "0a81f5b2-8403-7b23-c8d6-21ccc2f80d6f";
    Path file =
        image(
            "vault.qcow2",
            "--object",
            "secret,id=s,data=open",
            "-f",
            "qcow2",
            "-o",
            "encrypt.format=luks,encrypt.key-secret=s,encrypt.iter-time=10");
    Path xml = bed.folder.resolve("secret.xml");
    Files.writeString(xml, "<secret><uuid>%s</uuid></secret>".formatted(secret));
    bed.virsh("secret-define", xml.toString());
    Path key = Files.writeString(bed.folder.resolve("key"), "open");
    bed.virsh("secret-set-value", secret, "--file", key.toString(), "--plain");
    daemon.define("vault", file);
    edit(
        "vault",
        "<target dev='vda'",
        "<encryption format='luks'><secret type='passphrase' uuid='%s'/></encryption>$0"
            .formatted(secret));
    bed.start("vault");

    Cli.Result refused = cli.run(adoption("vault"));

    assertThat(refused.code()).isNotZero();
    Matcher cure =
        Pattern.compile("virsh (blockcopy .*?--pivot)")
            .matcher(refused.err().replaceAll("\\s+", " "));
    assertThat(cure.find()).as(refused.err()).isTrue();
    String plain = bed.folder.resolve("plain.qcow2").toString();
    bed.virsh(cure.group(1).replace("DOMAIN", "vault").replace("FILE", plain).split(" "));
    assertThat(adopt("vault")).contains("copy: none");
    bed.virsh("destroy", "vault");
    bed.start("vault");
  }

  @Test
  void aBaseVolumeWithoutOtherUsersStaysInPlace() throws IOException {
    Path box = image("box.img");
    fill(box, 0, 1);
    byte[] before = Files.readAllBytes(box);
    daemon.define("dev", overlay("dev.img", box.toString()));

    adopt("dev");

    assertThat(box).hasBinaryContent(before);
    assertThat(content(bed.file("dev"))).containsExactly(1, 0, 0, 0);
  }

  @Test
  void aReleaseLeavesNoDiskBehind() throws IOException {
    bed.define("app", "<devices>" + bed.diskXml("app", "vda") + "</devices>");
    bed.start("app");
    Path later = bed.disk("later");
    fill(later, 1, 7);
    bed.virsh("attach-disk app %s vdb --subdriver qcow2 --config".formatted(later));
    String plug = "attach-disk app %s vdc --subdriver qcow2".formatted(bed.disk("plugged"));
    bed.virsh(plug + " --live");
    Path out = Files.createDirectory(bed.folder.resolve("out"));

    assertThat(cli.run("vm", "release", "app", "--to", out.toString()).code()).isNotZero();
    assertThat(out).isEmptyDirectory();
    bed.virsh(plug + " --config");
    cli.ok("vm", "release", "app", "--to", out.toString());

    assertThat(bed.stored("app") + bed.virsh("dumpxml", "app")).doesNotContain("/layers/");
    assertThat(content(out.resolve("later.qcow2"))).containsExactly(0, 7, 0, 0);
  }
}
