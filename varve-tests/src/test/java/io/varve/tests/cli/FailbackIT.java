// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Runs the guide's page on failback, with a libvirt daemon for each of the two hosts. Both reach
/// the replicas as a local pool.
@Tag("libvirt")
class FailbackIT implements GuideIT.Host {
  private static final String VAULT = "varve@nas:vault";

  private LibvirtBed first;
  private LibvirtBed second;
  private String secondUri;
  private int commands;

  @Test
  void aVmMovesToAnotherHostAndBack() throws IOException {
    try (LibvirtDaemon one = LibvirtDaemon.start();
        LibvirtDaemon two = LibvirtDaemon.start();
        LibvirtBed kvm1 = new LibvirtBed(one);
        LibvirtBed kvm2 = new LibvirtBed(two)) {
      first = kvm1;
      second = kvm2;
      secondUri = two.uri();
      Files.writeString(first.folder.resolve("home/host-name"), "kvm1");
      Files.writeString(second.folder.resolve("home/host-name"), "kvm2");
      first.cli.ok("pool", "create", "vault", first.folder + "/vault");
      for (LibvirtBed bed : List.of(first, second)) {
        LibvirtDaemon.give(Files.createDirectory(bed.folder.resolve("main")));
        bed.cli.ok("pool", "create", "main", bed.folder + "/main");
      }
      first.define("shop", "<devices>" + newDisk("shop", "vda") + "</devices>");
      write(first, "main/shop", 1);
      first.cli.ok("replica", "send", "vm:shop", "vault", "--follow");
      repairTheDefinition();
      second.cli.ok("pool", "rescan", first.folder + "/vault");

      assertThat(GuideIT.run(this, Checkout.root().resolve("docs/guide/failback.md")))
          .as("If the new output is right: dev/quick tests -Dvarve.guide=write FailbackIT")
          .isEmpty();

      assertThat(read(first, "main/shop")).isEqualTo(2);
      assertThat(read(first, "main/shop@before-failback")).isEqualTo(3);
      assertThat(first.stored("shop")).contains("49152", first.file("main/shop").toString());
      assertThat(vmId(second)).isEqualTo(vmId(first));
      failBackWithANewDisk();
    }
  }

  private void repairTheDefinition() throws IOException {
    try (Stream<Path> states = Files.list(first.folder.resolve("vault/states"))) {
      Path file = states.findFirst().orElseThrow().resolve("definition");
      Files.writeString(file, Files.readString(file).replace("32768", "32769"));
    }
    assertThat(first.cli.run("vm", "restore", "vault/shop", "--pool", "main", "--failback").err())
        .contains("does not match its checksum");
    assertThat(first.cli.run("replica", "verify", "vm:shop").out())
        .contains("varve scrub vault --repair --from main");
    first.cli.ok("scrub", "vault", "--repair", "--from", "main");
    first.cli.ok("replica", "verify", "vm:shop");
  }

  private void failBackWithANewDisk() throws IOException {
    first.store(first.stored("shop").replace("</devices>", newDisk("logs", "vdb") + "</devices>"));
    write(first, "main/logs", 4);
    first.cli.ok("replica", "send", "vm:shop", "vault");
    assertThat(second.cli.run("replica", "send", "vm:shop", "vault").err()).contains("kvm1");

    second.start("shop");
    assertThat(second.cli.run("vm", "restore", "vault/shop", "--pool", "main", "--failback").err())
        .contains("not shut down");
    second.virsh("destroy", "shop");
    second.cli.ok("vm", "restore", "vault/shop", "--pool", "main", "--failback", "--start");

    assertThat(second.stored("shop")).contains(second.file("main/logs").toString());
    second.cli.ok("replica", "send", "vm:shop", "vault");
    assertThat(read(second, "vault/logs")).isEqualTo(4);
    assertThat(first.cli.run("upkeep").code()).isEqualTo(1);
  }

  private String newDisk(String name, String device) {
    first.cli.ok("disk", "create", "main/" + name, "8M");
    return LibvirtBed.diskXml(first.file("main/" + name), device);
  }

  private static String vmId(LibvirtBed bed) throws IOException {
    return Files.readAllLines(bed.folder.resolve("home/vms/shop")).stream()
        .filter(line -> line.startsWith("id="))
        .findFirst()
        .orElseThrow();
  }

  private static void write(LibvirtBed bed, String disk, int value) {
    bed.cli.ok(new byte[] {(byte) value}, "disk", "write", disk, "0");
  }

  private static int read(LibvirtBed bed, String disk) {
    return bed.cli.ok("disk", "read", disk, "0", "1").bytes()[0];
  }

  @Override
  public GuideHost.Result run(String host, String printed) {
    boolean onSecond = host.equals("kvm2");
    String command =
        printed.replace("varve ", "").replace(VAULT, "vault")
            + (onSecond && printed.contains("restore") ? " --libvirt " + secondUri : "");
    // Snapshots of the same second would get numbers.
    InstantSource clock =
        InstantSource.offset(InstantSource.system(), Duration.ofSeconds(++commands));
    Cli.Result result =
        new Cli((onSecond ? second : first).folder.resolve("home"), Map.of(), clock)
            .run(command.split(" "));
    return new GuideHost.Result(
        result.code(),
        (result.err() + result.out())
            .replace("vault", VAULT)
            .replaceAll("virsh -c \\S+", "virsh")
            .replaceAll("(?m)^.* is nearly full.*\n", ""));
  }

  @Override
  public void guest(String action, String vm) throws IOException {
    write(second, "main/shop", 2);
    write(first, "main/shop", 3);
    second.store(second.stored(vm).replace("32768", "49152"));
  }
}
