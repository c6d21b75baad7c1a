// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A command's cost follows what it changes. libvirt's client log, strace and `/proc` count it.
@Tag("interop")
@Tag("libvirt")
class CommandBudgetIT {
  private static final Path PROGRAM = Path.of(System.getProperty("varve.home", ""));
  private static final int CLONES = 12;

  /// A function that sends a request to the daemon.
  private static final Pattern REQUEST =
      Pattern.compile(
          "debug :"
              + " vir(Domain|Connect)(?!Free|Ref|Get(Name|UUID|ID|Connect|URI)|LookupByUUIDString)");

  private record Cost(long requests, long definitions, long flushes, long bytesRead) {}

  private LibvirtDaemon daemon;
  private LibvirtBed bed;

  @BeforeEach
  void start() throws IOException {
    assumeTrue(Files.exists(PROGRAM.resolve("lib/version")), "nothing is built in " + PROGRAM);
    daemon = LibvirtDaemon.start();
    bed = new LibvirtBed(daemon);
    bed.define(
        "shop",
        "<devices>%s%s</devices>"
            .formatted(bed.diskXml("shop", "vda"), bed.diskXml("data", "vdb")));
  }

  @AfterEach
  void end() throws IOException {
    try (LibvirtDaemon _ = daemon;
        LibvirtBed _ = bed) {
      // Closes those that exist.
    }
  }

  private Cost cost(String command) throws IOException {
    Path requests = Files.writeString(bed.folder.resolve("requests"), "");
    Path flushes = bed.folder.resolve("flushes");
    List<String> words =
        new ArrayList<>(
            List.of(
                "env",
                "VARVE_HOME=" + bed.folder.resolve("home"),
                "LIBVIRT_LOG_FILTERS=1:libvirt.domain 1:libvirt.host",
                "LIBVIRT_LOG_OUTPUTS=1:file:" + requests,
                "sh",
                "-ec",
                "\"$@\" >&2; head -1 /proc/$$/io",
                "sh",
                "strace",
                "--seccomp-bpf",
                "-fqqo",
                flushes.toString(),
                "-e",
                "trace=fsync,fdatasync,syncfs",
                "-e",
                "signal=none",
                PROGRAM.resolve("bin/varve").toString()));
    words.addAll(List.of(command.split(" ")));
    String read = ToolRun.of(words).ok().out();
    List<String> log = Files.readAllLines(requests);
    return new Cost(
        log.stream().filter(REQUEST.asPredicate()).count(),
        log.stream().filter(line -> line.contains("debug : virDomainGetXMLDesc:")).count(),
        Files.readAllLines(flushes).stream().filter(line -> !line.contains("resumed>")).count(),
        Long.parseLong(read.replace("rchar:", "").strip()));
  }

  private void writeAsGuest() throws IOException {
    for (String request : List.of("write -P 2 0 1M", "flush")) {
      bed.virsh(
          "qemu-monitor-command",
          "shop",
          "--hmp",
          "qemu-io -d virtio-disk0/virtio-backend \"%s\"".formatted(request));
    }
  }

  private List<Cost> snapshotDeleteAndRevert(String name) throws IOException {
    writeAsGuest();
    Cost snapshot = cost("vm snapshot shop@" + name);
    writeAsGuest();
    return List.of(
        snapshot,
        cost("vm delete --yes shop@" + name),
        cost("vm revert shop@base --restart --yes"));
  }

  /// Each other definition is read once, because it may name one of the files.
  @Test
  void clonesCostTheCommandsOfTheirTemplateOneRequestEach() throws IOException {
    bed.cli.ok("vm", "snapshot", "shop@base");
    bed.start("shop");
    List<Cost> alone = snapshotDeleteAndRevert("one");
    bed.cli.ok("vm", "clone", "shop@base", "desk", "--count", Integer.toString(CLONES));

    Cost list = cost("vm list");
    List<Cost> crowded = snapshotDeleteAndRevert("two");

    assertThat(list.flushes).isZero();
    assertThat(list.requests).isBetween(1L + CLONES, 10L * (1 + CLONES));
    for (int i = 0; i < alone.size(); i++) {
      assertThat(crowded.get(i).requests)
          .as("command %d", i)
          .isLessThanOrEqualTo(alone.get(i).requests + CLONES + 5);
      assertThat(crowded.get(i).flushes)
          .as("command %d", i)
          .isBetween(1L, alone.get(i).flushes + 2);
    }
    assertThat(alone.getLast().definitions).as("a revert").isBetween(1L, 30L);
  }

  @Test
  void aDeleteReadsNoDataOfADiskWithoutChecksums() throws IOException {
    bed.cli.ok("disk", "resize", "shop", "256M");
    bed.cli.ok("disk", "write", "shop", "0", "--pattern", "1", "--length", "128M");
    bed.start("shop");
    bed.cli.ok("vm", "snapshot", "shop@before");
    writeAsGuest();
    long start = cost("vm list").bytesRead;

    assertThat(cost("vm delete --yes shop@before").bytesRead).isLessThan(start + (16 << 20));
    assertThat(bed.folder.resolve("pool/checksums")).isDirectoryContaining("glob:**.freed");
  }
}
