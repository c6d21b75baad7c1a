// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.ToolRun;
import io.varve.testkit.Tools;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// apt and dnf replace a package only with one that has a higher version.
class PackageVersionTest {
  /// The version of the newest released package, which was built from commit e44803bd.
  private static final String RELEASED = "0.4.0";

  @Test
  void eachBuildUpgradesTheEarlierOnesForDpkg() throws IOException {
    assertAscending("dpkg");
  }

  @Test
  @Tag("package")
  void eachBuildUpgradesTheEarlierOnesForRpm() throws IOException {
    assertAscending("rpm");
  }

  private static void assertAscending(String tool) throws IOException {
    Tools.require(tool);
    String next =
        Files.readString(Checkout.root().resolve("pom.xml"))
            .replaceFirst("(?s).*?\n  <version>([\\d.]+).*", "$1");
    List<String> ascending =
        List.of(
            RELEASED,
            packaged(next + "-SNAPSHOT", 1_800_000_000),
            packaged(next + "-SNAPSHOT", 1_800_000_001),
            packaged(next, 1_800_000_000));
    for (int i = 1; i < ascending.size(); i++) {
      String older = ascending.get(i - 1);
      String newer = ascending.get(i);
      assertThat(isLower(tool, older, newer)).as("%s < %s", older, newer).isTrue();
    }
  }

  private static String packaged(String version, long time) throws IOException {
    String script = Checkout.root().resolve("dev/package-version").toString();
    return ToolRun.of(List.of("env", "SOURCE_DATE_EPOCH=" + time, script, version))
        .ok()
        .out()
        .strip();
  }

  private static boolean isLower(String tool, String older, String newer) throws IOException {
    if (tool.equals("dpkg")) {
      return ToolRun.of(List.of("dpkg", "--compare-versions", older, "lt", newer)).exit() == 0;
    }
    String compare = "%%{lua:print(rpm.vercmp('%s', '%s'))}".formatted(older, newer);
    return ToolRun.of(List.of("rpm", "--eval", compare)).ok().out().strip().equals("-1");
  }
}
