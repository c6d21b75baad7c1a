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
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The cache is trained on a simulated domain, and must also cover a real one.
@Tag("interop")
@Tag("libvirt")
class StartupCacheIT {
  private static final Path PROGRAM = Path.of(System.getProperty("varve.home", ""));

  private static final String CACHED = "source: shared objects file";

  @Test
  void commandsOnARunningVmFindTheirClassesInTheCache() throws IOException {
    assumeTrue(Files.exists(PROGRAM.resolve("lib/version")), "nothing is built in " + PROGRAM);
    try (LibvirtDaemon daemon = LibvirtDaemon.start();
        LibvirtBed bed = new LibvirtBed(daemon)) {
      bed.define("shop", "<devices>" + bed.diskXml("shop", "vda") + "</devices>");
      bed.start("shop");
      uncachedClasses(bed, "repo", "add", "r", bed.folder + "/repository");

      for (String command : List.of("vm snapshot shop@one", "backup create vm:shop r", "upkeep")) {
        // The JVM generates about 100 classes that no cache can hold.
        assertThat(uncachedClasses(bed, command.split(" ")))
            .as("%s; the build's aot-cache.log lists failures of the training", command)
            .hasSizeLessThan(400)
            .noneMatch(line -> line.contains("io.varve.ffi.crypto"));
      }
    }
  }

  /// The JVM loads every class of a cache.
  @Test
  void frequentCommandsHaveSmallCaches() throws IOException {
    assumeTrue(Files.exists(PROGRAM.resolve("lib/version")), "nothing is built in " + PROGRAM);
    try (LibvirtDaemon daemon = LibvirtDaemon.start();
        LibvirtBed bed = new LibvirtBed(daemon)) {
      bed.define("shop", "<devices>" + bed.diskXml("shop", "vda") + "</devices>");
      bed.start("shop");

      assertThat(classes(bed, "vm", "snapshot", "shop@one"))
          .hasSizeLessThan(10_000)
          .anyMatch(line -> line.contains("libvirt.SnapshotXml " + CACHED));
      assertThat(classes(bed, "version"))
          .hasSizeLessThan(6_000)
          .anyMatch(line -> line.contains("sun.security.ssl.SSLSocketImpl " + CACHED))
          .noneMatch(line -> line.contains("jetty"));
    }
  }

  private static List<String> uncachedClasses(LibvirtBed bed, String... arguments)
      throws IOException {
    return classes(bed, arguments).stream().filter(line -> !line.contains(CACHED)).toList();
  }

  private static List<String> classes(LibvirtBed bed, String... arguments) throws IOException {
    Path log = bed.folder.resolve(arguments[0] + ".log");
    List<String> command =
        new ArrayList<>(
            List.of(
                "env",
                "RESTIC_PASSWORD=test",
                "VARVE_HOME=" + bed.folder.resolve("home"),
                "VARVE_JAVA_OPTS=-Xlog:class+load:file=" + log,
                PROGRAM.resolve("bin/varve").toString()));
    command.addAll(List.of(arguments));
    ToolRun.of(command).ok();
    return Files.readAllLines(log);
  }
}
