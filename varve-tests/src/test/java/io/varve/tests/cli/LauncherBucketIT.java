// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertAll;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.Restic;
import io.varve.testkit.S3Server;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Commands that reach a bucket without naming it. They run through the launcher, because a test's
/// own class path always has the S3 client.
@Tag("libvirt")
class LauncherBucketIT {
  @TempDir Path folder;

  @Test
  void showsAndFetchesAStateThatOnlyABucketHas() throws Exception {
    PackagedProgram.launcher();
    try (S3Server server = new S3Server(folder.resolve("server"), "minio");
        LibvirtDaemon daemon = LibvirtDaemon.start();
        LibvirtBed bed = new LibvirtBed(daemon)) {
      Cli cli = bed.cli;
      bed.define("web", "<devices>" + bed.diskXml("web", "vda") + "</devices>");
      cli.ok(
          "repo",
          "add",
          "offsite",
          server.bucket("vms", false),
          "--credentials=" + Files.writeString(folder.resolve("key"), S3Server.CREDENTIALS),
          "--password-file=" + Files.writeString(folder.resolve("password"), Restic.PASSWORD),
          "--yes");
      for (String state : new String[] {"old", "new"}) {
        cli.ok(state.getBytes(UTF_8), "disk", "write", "p/web", "0");
        cli.ok("vm", "snapshot", "web@" + state);
        cli.ok("backup", "create", "vm:web", "offsite", "--follow", "--no-snapshot");
      }
      cli.ok("vm", "delete", "web@old", "--yes");

      PackagedProgram program = new PackagedProgram(bed.folder);
      assertAll(
          () -> assertThat(program.ok("varve vm show web --timeline")).contains("@old", "offsite"),
          () -> program.ok("varve vm revert web@old --yes"));
      assertThat(cli.ok("disk", "read", "p/web", "0", "3").out()).isEqualTo("old");
    }
  }
}
