// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Runs the examples of the manual against a real libvirt daemon, and compares their output with
/// what the pages show. [GuidePage] describes the notation.
///
/// With `-Dvarve.guide=write` it updates the output in the pages instead.
@Tag("libvirt")
class GuideIT {
  private static final boolean WRITE = "write".equals(System.getProperty("varve.guide"));

  /// These need a checkout or a machine of their own. `PackageIT` runs the guide on one.
  private static final Pattern NEEDS_MACHINE =
      Pattern.compile("(git|\\./varve|dev/package|sudo|tar|varve-0\\S+|systemctl|journalctl)\\b.*");

  private static LibvirtDaemon libvirt;

  /// Where the examples of a page run.
  interface Host {
    GuideHost.Result run(String host, String printed) throws IOException;

    void guest(String action, String vm) throws IOException;
  }

  @BeforeAll
  static void startLibvirt() throws IOException {
    libvirt = LibvirtDaemon.start();
  }

  @AfterAll
  static void stopLibvirt() throws IOException {
    if (libvirt != null) {
      libvirt.close();
    }
  }

  @Test
  void readmeWorksAsShown() throws IOException {
    assertWork("r", List.of(Checkout.root().resolve("README.md")));
  }

  @Test
  void tourWorksAsShown() throws IOException {
    assertWork("t", List.of(Checkout.root().resolve("docs/tour.md")));
  }

  @Test
  void protectionWorksAsShown() throws IOException {
    assertWork("p", List.of(Checkout.root().resolve("docs/guide/protect.md")));
  }

  /// The host is lost on the last page.
  @Test
  void nightlyBackupsAndRestoresWorkAsShown() throws IOException {
    assertWork(
        "n",
        Stream.of("nightly", "retention", "verify", "restore", "disaster-recovery")
            .map(page -> Checkout.root().resolve("docs/guide/" + page + ".md"))
            .toList());
  }

  @Test
  void leavingTheDisksWorksAsShown() throws IOException {
    assertWork("l", List.of(Checkout.root().resolve("docs/guide/leave-disks.md")));
  }

  @Test
  void backupsWorkAsShown() throws IOException {
    assertWork("b", List.of(Checkout.root().resolve("docs/guide/backups.md")));
  }

  @Test
  void drivesWorkAsShown() throws IOException {
    assertWork("d", List.of(Checkout.root().resolve("docs/guide/drives.md")));
  }

  /// Each page continues where the one before it ended, in the order of the table of contents.
  @Test
  void guideWorksAsShown() throws IOException {
    Path guide = Checkout.root().resolve("docs/guide");
    List<Path> pages =
        Pattern.compile("\\]\\(guide/([a-z-]+\\.md)\\)")
            .matcher(Files.readString(guide.resolveSibling("SUMMARY.md")))
            .results()
            .map(link -> guide.resolve(link.group(1)))
            .toList();
    try (Stream<Path> all = Files.list(guide)) {
      assertThat(all.filter(page -> !page.endsWith("README.md")))
          .containsExactlyInAnyOrderElementsOf(pages);
    }
    // Most of these have hosts of their own, a cluster needs several, and Cockpit a browser.
    Pattern elsewhere =
        Pattern.compile(
            "/(protect|nightly|leave-disks|backups|drives|retention|verify|restore|disaster-recovery"
                + "|live-restore|failback|self-test|cockpit|cluster[\\w-]*)\\.md$");
    assertWork(
        "g", pages.stream().filter(page -> !elsewhere.matcher(page.toString()).find()).toList());
  }

  private static void assertWork(String directory, List<Path> pages) throws IOException {
    List<String> differences = new ArrayList<>();
    try (GuideHost host = new GuideHost(libvirt, directory)) {
      for (Path page : pages) {
        differences.addAll(run(host, page));
      }
    }
    assertThat(differences)
        .as("If the new output is right: dev/quick tests -Dvarve.guide=write GuideIT")
        .isEmpty();
  }

  /// Returns the outputs that differ. A command that fails ends the test, unless the page shows an
  /// error message for it.
  static List<String> run(Host host, Path file) throws IOException {
    GuidePage page = new GuidePage(file);
    assertThat(page.steps()).as("examples in %s", file).isNotEmpty();
    List<String> differences = new ArrayList<>();
    Map<GuidePage.Command, String> outputs = new LinkedHashMap<>();
    for (GuidePage.Step step : page.steps()) {
      if (step instanceof GuidePage.GuestAction guest) {
        host.guest(guest.action(), guest.vm());
      } else if (step instanceof GuidePage.Command command
          && (command.showsOutput() || !NEEDS_MACHINE.matcher(command.text()).matches())) {
        String shown = page.shownOutput(command);
        GuideHost.Result result = host.run(command.host(), command.text());
        String report =
            "%n%s:%d: %s%n--- shown%n%s%n--- actual, exit code %d%n%s"
                .formatted(
                    file.getFileName(),
                    command.outputStart(),
                    command.text(),
                    shown,
                    result.exit(),
                    result.output());
        assertThat(result.exit() != 0).as("%s", report).isEqualTo(shown.startsWith("varve: "));
        if (command.showsOutput()) {
          outputs.put(command, result.output());
          if (!GuidePage.comparable(shown).equals(GuidePage.comparable(result.output()))) {
            differences.add(report);
          }
        }
      }
    }
    if (WRITE) {
      page.rewrite(outputs);
      return List.of();
    }
    return differences;
  }
}
