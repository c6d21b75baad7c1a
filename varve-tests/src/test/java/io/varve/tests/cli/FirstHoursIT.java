// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.zip.GZIPOutputStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A person's first hours: images as several makers hand them out, clones of one, an upgrade that
/// breaks it, and the way back. The days after that are in [WeekIT].
class FirstHoursIT {
  private static final String SIZE = "32M";

  @TempDir Path folder;
  private Cli varve = new Cli(Path.of("."));
  private byte[] system = {};

  @BeforeEach
  void aSystemToShip() {
    varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder.resolve("main").toString());
    varve.ok("disk", "create", "main/maker", SIZE);
    for (int mib = 0; mib < 32; mib += 5) {
      varve.ok("disk", "write", "maker", mib + "M", "--pattern", "" + (mib + 1), "--length", "1M");
    }
    system = content("maker");
    varve.ok("disk", "export", "maker", folder.resolve("made.qcow2").toString());
  }

  private byte[] content(String disk) {
    return varve.ok("disk", "read", disk, "0", SIZE).bytes();
  }

  /// The image as its maker hands it out.
  private Path shipped(String name, String... options) throws IOException {
    Path image = folder.resolve(name);
    List<String> words = new ArrayList<>(List.of("convert", "-f", "qcow2"));
    words.addAll(List.of(options));
    words.addAll(List.of(folder.resolve("made.qcow2").toString(), image.toString()));
    assertThat(QemuTools.require().img(words.toArray(String[]::new)).exit()).isZero();
    return image;
  }

  @Test
  void imagesOfSeveralMakersBecomeDisks() throws IOException {
    Path ubuntu = shipped("noble-server-cloudimg-amd64.img", "-c", "-O", "qcow2");
    Path azure = shipped("azure.vhd", "-O", "vpc", "-o", "subformat=fixed,force_size=on");
    Path vmware = shipped("photon.vmdk", "-O", "vmdk", "-o", "subformat=streamOptimized");
    Path debian = shipped("debian-13-generic-amd64.raw", "-O", "raw");
    for (Path image : List.of(ubuntu, azure, vmware, debian)) {
      String name = String.valueOf(image.getFileName()).replaceAll("[-.].*", "");
      varve.ok("disk", "import", "main/" + name, image.toString());
      assertThat(content(name)).as(name).isEqualTo(system);
    }

    Path packed = folder.resolve("packed.qcow2.gz");
    try (GZIPOutputStream out = new GZIPOutputStream(Files.newOutputStream(packed))) {
      Files.copy(ubuntu, out);
    }
    String refusal = varve.run("disk", "import", "main/packed", packed.toString()).err();
    String cure = refusal.substring(refusal.indexOf("gzip -dc")).strip();
    assertThat(ToolRun.of(List.of("sh", "-c", cure)).exit()).as(refusal).isZero();
    varve.ok("disk", "import", "main/packed", folder.resolve("packed.qcow2").toString());
    assertThat(content("packed")).isEqualTo(system);
  }

  @Test
  void anUpgradeBreaksOneOfTwentyClonesAndIsUndone() {
    varve.ok("snapshot", "create", "maker@golden");
    varve.ok("clone", "fast", "maker@golden", "web", "--count", "20");
    varve.ok("snapshot", "create", "web-007@before-upgrade");
    varve.ok("disk", "write", "web-007", "0", "--pattern", "0xff", "--length", "8M");
    assertThat(content("web-007")).isNotEqualTo(system);

    varve.ok("snapshot", "revert", "web-007@before-upgrade", "--keep-as", "broken");
    assertThat(content("web-007")).isEqualTo(system);
    assertThat(content("web-007@broken")[0]).isEqualTo((byte) 0xff);
    for (String other : List.of("web-001", "web-020")) {
      assertThat(content(other)).isEqualTo(system);
    }
    assertThat(varve.ok("doctor").out()).contains("no problems found");
  }
}
