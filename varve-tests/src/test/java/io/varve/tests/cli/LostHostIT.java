// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Observer;
import io.varve.api.recovery.HostRestoreState;
import io.varve.api.recovery.HostRestoreStep;
import io.varve.api.recovery.HostRestoreVm;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoredHost;
import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.ops.auth.Caller;
import io.varve.ops.cluster.Membership;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.ops.json.ApiJson;
import io.varve.testkit.Effort;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.S3Server;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.ToolRun;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.FieldSource;
import org.junit.jupiter.params.provider.ValueSource;

/// Loses a host with its home, pools, images and domains, and restores it on another daemon that
/// lacks a machine type and the network.
///
/// | VM | Disks | |
/// |---|---|---|
/// | `template` | adopted | |
/// | `app1`, `app2` | fast clones | `app1` runs |
/// | `db` | adopted | UEFI, autostart, a network, its own retention |
/// | `files` | left in place | runs, on a machine type of another distribution |
@Tag("libvirt")
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class LostHostIT {
  private static final List<String> VMS = List.of("app1", "app2", "db", "files", "template");
  private static final List<String> SOURCES = List.of("repo::dir", "repo::bucket", "vault");
  private static final String SECRET = "hunter2";
  private static final Map<String, byte[]> CONTENTS = new HashMap<>();
  private static final Map<String, String> POLICIES = new HashMap<>();

  private static LibvirtDaemon libvirt;
  private static S3Server s3;
  private static Path remote;
  private static String bucket;
  private static long lostBytes;
  private static byte[] variables;

  private Path home;
  private Path pool;
  private Cli varve;

  @BeforeAll
  static void loseHost() throws IOException {
    libvirt = LibvirtDaemon.start();
    remote = Files.createDirectory(libvirt.images().resolve("remote"));
    s3 = new S3Server(Files.createDirectory(remote.resolve("s3")));
    bucket = s3.bucket("vms", false);
    Files.writeString(remote.resolve("password"), SECRET);
    Files.writeString(remote.resolve("s3.env"), S3Server.CREDENTIALS);
    try (LibvirtDaemon old = LibvirtDaemon.start()) {
      Path main = directory(old, "main");
      Cli cli = new Cli(old.images().resolve("home"));
      ok(cli, "pool create main " + main);
      ok(cli, "pool create vault " + remote.resolve("vault"));
      addRepository(cli, "dir");
      addRepository(cli, "bucket");
      defineVms(old, cli);
      cli.ok("hook", "set", "mail", "--on", "failure", "--command", "/bin/true " + SECRET);
      ok(cli, "hook set alive --on resolved --url https://" + SECRET + ".invalid/" + SECRET);
      ok(
          cli,
          "vm protect --all --libvirt %s --pool main --keep 7d --dest-keep 7d --to %s"
              .formatted(old.uri(), String.join(" --to ", SOURCES)));
      for (String vm : List.of("template", "db")) {
        ok(cli, "vm protect " + vm + " --unset all");
      }
      ok(cli, "vm protect db --keep 9d --dest-keep 12mo");
      // Neither changes a disk, so no new snapshot carries them.
      old.virsh("autostart", "db").ok();
      old.virsh("start", "app1", "--paused").ok();
      cli.run("upkeep");
      for (String vm : VMS) {
        POLICIES.put(vm, policy(cli, vm));
      }
      variables = Files.readAllBytes(old.variables("db"));
      lostBytes = usedBytes(main);
    }
  }

  private static void defineVms(LibvirtDaemon old, Cli cli) throws IOException {
    Path network =
        Files.writeString(
            old.images().resolve("lan.xml"),
            """
            <network><name>lan</name><bridge name='lan0' zone='trusted'/>
              <ip address='192.0.2.1' prefix='24'><tftp root='/etc'/>
                <dhcp><host mac='52:54:00:00:00:07' ip='192.0.2.7'/></dhcp>
              </ip>
            </network>
            """);
    old.virsh("net-define", network.toString()).ok();
    define(old, VirtInstall.BIOS, "template", 24);
    define(old, VirtInstall.BIOS, "files", 1);
    define(old, VirtInstall.UEFI, "db", 1);
    // The first start creates the UEFI variables. An unprivileged daemon cannot start a network.
    old.virsh("start db --paused; destroy db; attach-interface db network lan --config").ok();
    for (String vm : List.of("template", "db")) {
      ok(
          cli,
          "vm protect %s#%s --pool main --keep 7d --to %s"
              .formatted(old.uri(), vm, String.join(" --to ", SOURCES)));
    }
    for (String clone : List.of("app1", "app2")) {
      ok(cli, "vm clone template@adopted " + clone);
      byte[] content = CONTENTS.get("template").clone();
      byte[] own = random(clone, 256 << 10);
      System.arraycopy(own, 0, content, 0, own.length);
      Arrays.fill(content, 1 << 20, 2 << 20, (byte) 0);
      cli.ok(own, "disk", "write", "main/" + clone, "0");
      QemuTools.require()
          .io(Path.of(ok(cli, "disk path main/" + clone).strip()), List.of("write -z 1M 1M"));
      CONTENTS.put(clone, content);
    }
    old.virsh("start", "files", "--paused").ok();
    // libvirt does not validate the definitions that it loads.
    old.stop();
    Path stored = old.images().resolveSibling("libvirt/qemu/files.xml");
    Files.writeString(
        stored,
        Files.readString(stored).replaceFirst("machine='[^']*'", "machine='pc-i440fx-rhel7.6.0'"));
    old.restart();
  }

  private static void define(LibvirtDaemon daemon, VirtInstall machine, String vm, int mebibytes)
      throws IOException {
    CONTENTS.put(vm, random(vm, mebibytes << 20));
    Path image = Files.write(daemon.images().resolve(vm + ".raw"), CONTENTS.get(vm));
    LibvirtDaemon.give(image);
    machine.define(daemon, vm, 32, "<devices>" + MirrorBed.disk(image, "vda") + "</devices>");
  }

  private static byte[] random(String seed, int length) {
    byte[] bytes = new byte[length];
    new Random(seed.hashCode()).nextBytes(bytes);
    return bytes;
  }

  private static Path directory(LibvirtDaemon daemon, String name) throws IOException {
    Path directory = Files.createDirectory(daemon.images().resolve(name));
    LibvirtDaemon.give(directory);
    return directory;
  }

  private static String ok(Cli cli, String command) {
    Cli.Result result = cli.run(command.split(" "));
    assertThat(result.code()).as("%s:%n%s%s", command, result.out(), result.err()).isZero();
    return result.out();
  }

  /// Any name but `bucket` is that of the directory.
  private static void addRepository(Cli cli, String name) {
    String location =
        name.equals("bucket") ? bucket + " --credentials " + remote + "/s3.env" : remote + "/dir";
    ok(cli, "repo add %s %s --password-file %s/password".formatted(name, location, remote));
  }

  /// Without the setting for the disks, which a restore into the pool changes.
  private static String policy(Cli cli, String vm) {
    return ok(cli, "vm protect " + vm + " --show -H").replaceFirst("disks\t.*\n", "");
  }

  private static long usedBytes(Path directory) throws IOException {
    return Long.parseLong(
        ToolRun.of(List.of("du", "-sB1", directory.toString())).ok().out().split("\t", -1)[0]);
  }

  @AfterAll
  static void stop() throws IOException {
    try (LibvirtDaemon _ = libvirt;
        S3Server _ = s3) {
      // Closes them in this order.
    }
  }

  @BeforeEach
  void installHost() throws IOException {
    Path root = directory(libvirt, UUID.randomUUID().toString());
    home = root.resolve("home");
    pool = directory(libvirt, root.getFileName() + "/new");
    varve = new Cli(home);
    ok(varve, "pool create new " + pool);
  }

  @AfterEach
  void removeHost() throws IOException {
    for (String vm : domains("--all")) {
      libvirt.virsh("destroy %s; undefine %<s --nvram".formatted(vm));
    }
    libvirt.virsh("net-undefine", "lan");
  }

  private static List<String> domains(String which) throws IOException {
    return libvirt.virsh("list --name " + which).ok().out().strip().lines().sorted().toList();
  }

  private void connect(String source) {
    if (source.equals("vault")) {
      ok(varve, "pool rescan " + remote.resolve("vault"));
    } else {
      addRepository(varve, source.substring("repo::".length()));
    }
  }

  private String restoreAll(String source, String options) {
    return "vm restore %s --all --pool new --libvirt %s %s"
        .formatted(source, libvirt.uri(), options);
  }

  private RestoredHost result(int exitCode, String command) {
    Cli.Result result = varve.run((command + " --json").split(" "));
    assertThat(result.code()).as(result.out() + result.err()).isEqualTo(exitCode);
    return ApiJson.read(result.out(), RestoredHost.class);
  }

  private void assertContents(List<String> vms) throws IOException {
    Path copy = home.resolveSibling("copy");
    for (String vm : vms) {
      String file = libvirt.virsh("domblklist", vm).ok().out().strip().split("\\s+", -1)[1];
      QemuTools.require().img("convert", "-U", "-O", "raw", file, copy.toString()).ok();
      assertThat(Arrays.mismatch(Files.readAllBytes(copy), CONTENTS.get(vm))).as(vm).isEqualTo(-1);
    }
  }

  /// What the destinations have.
  private static String stored() throws IOException {
    return s3.keys("vms", "snapshots")
        + ToolRun.of(List.of("ls", remote + "/dir/snapshots", remote + "/vault/layers")).ok().out();
  }

  @ParameterizedTest
  @FieldSource("SOURCES")
  @Order(1)
  void aRestoreThatIsKilledAtEachStepEndsWithTheWholeHost(String source) throws IOException {
    String before = stored();
    connect(source);
    killAtSteps(source);
    RestoredHost restored = result(0, restoreAll(source, "--start --yes"));

    assertThat(domains("--all")).isEqualTo(VMS);
    assertThat(domains("--state-running")).containsExactly("app1", "files");
    assertThat(domains("--all --autostart")).containsExactly("db");
    assertContents(VMS);
    assertThat(libvirt.variables("db")).hasBinaryContent(variables);
    assertThat(libvirt.virsh("net-dumpxml", "lan").ok().out())
        .contains("192.0.2.7")
        .doesNotContain("tftp", "trusted");
    assertThat((double) usedBytes(pool) / lostBytes).isLessThan(1.1);
    assertThat(policy(varve, "db")).contains("keep\t9d\tvm");
    assertThat(policy(varve, "app1")).contains("keep\t7d\trule");
    assertThat(restored.hooks())
        .containsExactly(
            "varve hook set alive --on resolved --url ...",
            "varve hook set mail --on failure --command '/bin/true ...'");
    assertThat(ok(varve, "hook list -H")).isEmpty();

    assertThat(restored.withheld()).containsExactlyInAnyOrderElementsOf(SOURCES);
    varve.run("upkeep");
    assertThat(stored()).isEqualTo(before);
    assertThat(ok(varve, "vm restore --list -H")).isEmpty();
  }

  private static final class Killed extends Error {
    private static final long serialVersionUID = 1L;
  }

  /// Each run dies at a step that no earlier one has reached. The sources share the steps.
  private void killAtSteps(String source) throws IOException {
    Set<String> seen = new HashSet<>();
    int stride = Effort.isExhaustive() ? 1 : SOURCES.size() * Effort.stride();
    AtomicBoolean killed = new AtomicBoolean();
    StepHook hook =
        (operation, step) -> {
          if (!killed.get()
              && seen.add(operation + " " + step)
              && (seen.size() + SOURCES.indexOf(source)) % stride == 0) {
            killed.set(true);
            throw new Killed();
          }
        };
    RestoreHost request = RestoreHost.of(source, "new").libvirt(libvirt.uri()).build();
    do {
      killed.set(false);
      try (Varve engine =
          Varve.open(EngineConfig.of(home, SqliteCatalog.ofHome(home)).withSteps(hook))) {
        RestoredHost result =
            new Dispatcher(
                    new Dispatcher.Environment(
                        () -> engine, home, InstantSource.system(), Map.of(), Membership.NONE))
                .client(Caller.trusted("root", Channel.COMMAND))
                .call(RestoreOperations.RESTORE_HOST, request, Observer.NONE)
                .result();
        assertThat(result.ok()).as("after %s: %s", seen, result).isTrue();
      } catch (Killed | ApiException e) {
        assertThat(killed).as(e.toString()).isTrue();
      }
    } while (killed.get());
    assertThat(seen).contains("restore register");
  }

  @ParameterizedTest
  @ValueSource(strings = {"repo::dir", "vault"})
  @Order(2)
  void clonesThatAreRestoredBeforeTheirTemplateShareItToo(String source) throws IOException {
    connect(source);
    List<String> order = List.of("app2", "template", "app1");
    for (String vm : order) {
      ok(varve, "vm restore %s/%s --pool new --libvirt %s".formatted(source, vm, libvirt.uri()));
    }
    assertContents(order);
    assertThat((double) usedBytes(pool) / lostBytes).isLessThan(1.1);
  }

  @Test
  @Order(3)
  void aVmThatFailsStopsNoOther() throws IOException {
    connect("repo::dir");
    String command = restoreAll("repo::dir", "--except app? --except templ*");
    Cli.Result unconfirmed = varve.run(command.split(" "));
    assertThat(unconfirmed.code()).isEqualTo(2);
    assertThat(result(0, command + " --dry-run").vms())
        .extracting(HostRestoreVm::state)
        .containsExactly(HostRestoreState.PLANNED, HostRestoreState.PLANNED);
    assertThat(domains("--all")).isEmpty();
    assertThat(libvirt.virsh("net-list --all --name").ok().out()).isBlank();
    assertThat(varve.run((command + " --yes --before 1d").split(" ")).code()).isOne();

    ok(varve, "disk create new/db 1M");
    RestoredHost first = result(1, command + " --yes");
    assertThat(first.vms().getFirst().steps())
        .extracting(HostRestoreStep::code)
        .containsExactly("disk-exists");
    assertThat(domains("--all")).containsExactly("files");
    ok(varve, "disk rename new/db other");
    assertThat(result(0, command + " --yes --before 0s").vms())
        .extracting(HostRestoreVm::state)
        .containsExactly(HostRestoreState.RESTORED, HostRestoreState.PRESENT);
  }

  /// The template has 24 MiB, each clone 256 KiB of its own, and `db` and `files` 1 MiB each.
  @ParameterizedTest
  @ValueSource(strings = {"repo::dir", "vault"})
  @Order(3)
  void thePlanAddsUpTheSpaceOfAllVmsAndCountsSharedDataOnce(String source) throws IOException {
    connect(source);
    ok(varve, "pool forget new --yes");
    try (ScratchFileSystem small = ScratchFileSystem.tmpfs(pool.getParent(), 32 << 20)) {
      ok(varve, "pool create new " + small.root().resolve("pool"));
      result(0, restoreAll(source, "--dry-run"));

      // Beyond the reserve, this leaves a little more than 25 MiB.
      Files.write(small.root().resolve("filler"), new byte[5 << 20]);
      result(0, restoreAll(source, "--except db --except files --dry-run"));
      assertThat(result(1, restoreAll(source, "--except app? --dry-run")).vms().getLast().steps())
          .extracting(HostRestoreStep::code)
          .containsExactly("no-space");
    }
  }

  /// The data of all three fits, but not with their indexes and VM states.
  @Test
  @Order(3)
  void aNearlyFullPoolGetsOneVmAfterAnother() throws IOException {
    connect("repo::dir");
    ok(varve, "pool forget new --yes");
    try (ScratchFileSystem small = ScratchFileSystem.tmpfs(pool.getParent(), 28 << 20)) {
      ok(varve, "pool create new " + small.root().resolve("pool"));

      varve.run(restoreAll("repo::dir", "--except app? --yes").split(" "));

      assertContents(List.of("db", "files"));
    }
  }

  /// It is last, because it writes to the sources.
  @Test
  @Order(4)
  void theConfirmationGivesTheVmsTheirOldDestinations() throws IOException {
    connect("repo::rescue");
    String command = restoreAll("repo::rescue", "--yes");
    ok(varve, command);
    connect("vault");
    connect("repo::bucket");
    String before = stored();
    ok(varve, command + " --take-over");
    assertThat(stored()).isNotEqualTo(before);
    for (String vm : VMS) {
      assertThat(policy(varve, vm).replace("rescue", "dir")).isEqualTo(POLICIES.get(vm));
    }
    assertThat(varve.run("status").code()).as("parts of the network are withheld").isOne();
    assertThat(ok(varve, "vm restore repo::rescue --all --accept"))
        .contains("network lan", "tftp")
        .doesNotContain("VM ");
    ok(varve, "status");
    assertThat(ok(varve, "disk list vault -H").lines()).hasSameSizeAs(VMS);
    assertThat(ToolRun.of(List.of("grep", "-rl", SECRET, remote + "/vault")).out()).isEmpty();
  }
}
