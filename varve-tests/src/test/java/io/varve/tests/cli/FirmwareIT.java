// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.VariablesFile;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmLink;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.ServiceLoader;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The UEFI variables and TPM state of domains that `virt-install --boot uefi` has defined. Four
/// letters in an unused part of the variables stand for a boot entry.
@Tag("libvirt")
class FirmwareIT {
  private static final int MARK = 200_000;
  private static LibvirtDaemon daemon;
  private LibvirtBed bed;

  @BeforeAll
  static void start() throws IOException {
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void stop() throws IOException {
    daemon.close();
  }

  @BeforeEach
  void createHome() throws IOException {
    bed = new LibvirtBed(daemon);
    for (String pool : List.of("vault", "new")) {
      LibvirtDaemon.give(Files.createDirectory(bed.folder.resolve(pool)));
      ok("pool create %s %s".formatted(pool, bed.folder.resolve(pool)));
    }
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private String ok(String command) {
    Cli.Result result = bed.cli.ok(command.split(" "));
    return result.out() + result.err();
  }

  private String fails(String command) {
    Cli.Result result = bed.cli.run(command.split(" "));
    assertThat(result.code()).as(result.out() + result.err()).isEqualTo(1);
    return (result.out() + result.err()).replaceAll("\\s+", " ");
  }

  private static String restore(String source, String name) {
    return "vm restore %s --pool new --as %s --libvirt %s".formatted(source, name, daemon.uri());
  }

  private void define(VirtInstall machine) throws IOException {
    bed.define(machine, "web", "<devices>" + bed.diskXml("web", "vda") + "</devices>");
  }

  /// Leaves `web` off, with the mark `good`.
  private void install(VirtInstall machine) throws IOException {
    define(machine);
    mark(runOnce("web"), "good");
  }

  /// Returns the file of variables that libvirt gave to QEMU.
  private Path runOnce(String vm) throws IOException {
    bed.start(vm);
    String file = bed.virsh("dumpxml", vm).replaceFirst("(?s).*<nvram[^>]*>([^<]*)<.*", "$1");
    bed.virsh("destroy", vm);
    return Path.of(file);
  }

  private static void mark(Path file, String mark) throws IOException {
    byte[] flash = VariablesFile.read(file, false);
    System.arraycopy(mark.getBytes(US_ASCII), 0, flash, MARK, mark.length());
    Path raw = Files.write(file.resolveSibling("marked"), flash);
    Files.write(file, VariablesFile.readFor(raw, file));
    Files.delete(raw);
  }

  private String markAtStart(String vm) throws IOException {
    return new String(VariablesFile.read(runOnce(vm), false), MARK, 4, US_ASCII);
  }

  private static void deleteTree(Path folder) throws IOException {
    try (Stream<Path> files = Files.walk(folder)) {
      for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(file);
      }
    }
  }

  @Test
  void theStateOfAStoppedVmIsRevertedClonedAndRestored() throws IOException {
    install(VirtInstall.UEFI.withTpm());
    Path tpm = daemon.tpmState("web");
    byte[] keys = Files.readAllBytes(tpm);
    ok("vm snapshot web@off");
    ok("replica send vm:web vault");
    mark(daemon.variables("web"), "lost");

    assertThat(ok(restore("vault/web@off", "again")))
        .contains("UEFI variables, TPM state")
        .doesNotContain("dropped");
    assertThat(daemon.tpmState("again")).hasBinaryContent(keys);
    assertThat(bed.stored("again")).contains("http://debian.org/debian/11");
    assertThat(markAtStart("again")).isEqualTo("good");

    // This home has not snapshotted the restored VM.
    ok("vm clone again@off copy");
    assertThat(bed.stored("copy")).contains(daemon.variables("copy").toString());
    assertThat(daemon.variables("copy")).hasSameBinaryContentAs(daemon.variables("again"));
    ok("vm delete copy --undefine --yes");
    assertThat(daemon.variables("copy")).doesNotExist();

    deleteTree(tpm.getParent().getParent());
    assertThat(fails("vm snapshot web@broken")).contains("TPM state of VM 'web' cannot be saved");
    ok("vm revert web@off --yes");
    assertThat(tpm).hasBinaryContent(keys);
    assertThat(markAtStart("web")).isEqualTo("good");
  }

  @Test
  void nothingSucceedsWithoutVariablesThatShouldExist() throws IOException {
    define(VirtInstall.UEFI);
    ok("vm snapshot web@new");
    ok("replica send vm:web vault");
    assertThat(ok(restore("vault/web", "unused") + " --dry-run")).contains("firmware's defaults");

    Path password = Files.writeString(bed.folder.resolve("password"), "secret");
    ok("repo add offsite %s/repository --password-file %s".formatted(bed.folder, password));
    Files.delete(runOnce("web"));
    assertThat(fails("vm snapshot web@lost")).contains("web_VARS.fd is missing");
    assertThat(fails("vm clone web copy")).contains("web_VARS.fd is missing");
    assertThat(fails("replica send vm:web vault")).contains("but not the UEFI variables");
    assertThat(fails("backup create vm:web offsite")).contains("but not the UEFI variables");
    ok("schedule set vm:web --keep 2 --every 1h --stop-at 100%");
    assertThat(fails("upkeep")).contains("but not the UEFI variables");
    assertThat(ok("vm snapshot web@lost --force")).contains("but not the UEFI variables");
  }

  @Test
  void aReplicaThatAnEarlierVersionMadeWithoutVariablesIsReplaced() throws IOException {
    install(VirtInstall.UEFI);
    ok("vm snapshot web@old");
    try (Stream<Path> states = Files.list(bed.folder.resolve("pool/states"))) {
      Path state = states.findFirst().orElseThrow();
      Files.delete(state.resolve("file-uefi-vars"));
      Path definition = state.resolve("definition");
      Files.writeString(
          definition, Files.readString(definition).replaceAll("<(nvram|loader).*</\\1>", ""));
      Path record = state.resolve("state");
      Files.writeString(record, Files.readString(record).replace("files=uefi-vars", "files="));
    }
    assertThat(fails("replica send vm:web vault --no-snapshot")).contains("not the UEFI variables");

    assertThat(fails(restore("vault/web", "again"))).contains("saved without its UEFI variables");
    ok(restore("vault/web", "again") + " --allow-damage --dry-run");
    assertThat(fails("vm verify web@old")).contains("lacks the VM's UEFI variables");
    assertThat(bed.cli.run("replica", "list", "--json").json().at("/copies/0/behind").asInt())
        .isEqualTo(1);

    ok("replica send vm:web vault");
    ok(restore("vault/web", "again"));
    assertThat(markAtStart("again")).isEqualTo("good");
  }

  @Test
  void variablesThatARenameLeftBehindAreFound() throws IOException {
    install(VirtInstall.UEFI);
    Assumptions.assumeFalse(bed.stored("web").contains("<nvram"), "the definition names the file");
    ok("vm snapshot web@before");
    bed.virsh("domrename", "web", "shop");

    String cure = bed.cli.run("vm", "snapshot", "shop@after").err();
    ToolRun.of(List.of("sh", "-c", cure.substring(cure.indexOf("mv ")))).ok();
    ok("vm snapshot shop@after");
    assertThat(markAtStart("shop")).isEqualTo("good");
  }

  /// As in a takeover, which defines the domain first and installs its files then.
  @Test
  void aTrustedDefinitionThatNamesNoFileGetsItsVariables() throws IOException {
    install(VirtInstall.UEFI);
    Path saved = bed.folder.resolve("saved");
    Files.write(saved, VariablesFile.read(daemon.variables("web"), true));
    String xml = bed.stored("web").replaceAll("<(nvram|loader).*</\\1>", "");
    bed.virsh("undefine", "web", "--nvram");

    VmFactory factory =
        ServiceLoader.load(VmLink.class).stream()
            .map(ServiceLoader.Provider::get)
            .filter(link -> link.scheme().equals("libvirt"))
            .findFirst()
            .orElseThrow()
            .factory(daemon.uri() + "#web");
    Map<String, Path> disks = Map.of("vda", bed.file("web"));
    factory.define(new NewVm(xml, disks, List.of(), true, true));
    List<VmFile> files = List.of(new VmFile("uefi-vars", saved));
    assertThat(factory.define(new NewVm(xml, disks, files, true, true))).isEmpty();

    assertThat(VariablesFile.isQcow2(daemon.variables("web"))).isFalse();
    assertThat(markAtStart("web")).isEqualTo("good");
  }

  @Test
  void variablesAreConvertedToTheFormatOfTheDefinition() throws IOException {
    install(VirtInstall.UEFI);
    Assumptions.assumeTrue(
        bed.stored("web").contains("templateFormat"), "libvirt has no qcow2 beside raw firmware");
    ok("vm snapshot web@raw");
    Path image = daemon.variables("web").resolveSibling("web_VARS.qcow2");
    LibvirtDaemon.give(Files.write(image, VariablesFile.read(daemon.variables("web"), true)));
    Files.delete(daemon.variables("web"));
    bed.store(
        bed.stored("web")
            .replaceAll("(?s) firmware='efi'|<firmware>.*</firmware>", "")
            .replaceFirst("<nvram.*</nvram>", "<nvram format='qcow2'>" + image + "</nvram>"));
    mark(image, "next");
    ok("vm snapshot web@qcow2");
    ok("replica send vm:web vault");

    ok(restore("vault/web@qcow2", "again"));
    assertThat(VariablesFile.isQcow2(daemon.variables("again"))).isFalse();
    assertThat(markAtStart("again")).isEqualTo("next");
    ok("vm clone web@raw copy");
    assertThat(markAtStart("copy")).isEqualTo("good");
    ok("vm revert web@raw --keep-definition --yes");
    assertThat(VariablesFile.isQcow2(image)).isTrue();
    assertThat(markAtStart("web")).isEqualTo("good");
  }
}
